package dirsync

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// An object is an object to download.
type object struct {
	key    string
	bytes  int64  // as listed by Download; negative if unknown
	name   string // below the directory, with slashes
	local  string // the same in the system's syntax
	folder bool   // the object is a folder marker
	err    error  // why it can't be downloaded
	first  string // the key that already has this file name, if that caused err
}

// names maps the keys of a listing, in its order, to the names of files in a directory.
type names struct {
	prefix string // of the keys, with its slash
	// taken holds the files whose names the last listed key, or a later one, may need as directories.
	// Each of their keys is a prefix of the next.
	taken []object
	// folded maps each lower-case file name to its key if the file system ignores case.
	// Otherwise it is nil.
	folded map[string]string
	// normalizes is set if the file system also ignores Unicode normalization.
	normalizes bool
}

// fold returns a name's entry in folded.
func (n *names) fold(name string) string {
	if n.normalizes {
		name = norm.NFD.String(name)
	}
	return strings.ToLower(name)
}

// below returns the name of key below the prefix, with slashes, and whether it is a folder marker. The
// URL's own key, which is not below the prefix, gets its last part as the name.
func (n *names) below(key string) (name string, folder bool) {
	if key == n.prefix {
		return ".", true
	}
	name, ok := strings.CutPrefix(key, n.prefix)
	if !ok {
		_, name = path.Split(key)
		return name, false
	}
	return strings.CutSuffix(name, "/")
}

// object returns the object of a key. It can't be a file if its name would change, would be outside the
// directory, or is taken.
func (n *names) object(key string) object {
	o := object{key: key}
	o.name, o.folder = n.below(key)
	var err error
	o.local, err = fspath.Localize(o.name)
	if err != nil || (o.name == "." && key != n.prefix) {
		o.err = fmt.Errorf("%q can't be the name of a file: get it separately, with an explicit file name", o.name)
		return o
	}
	if first, ok := n.clash(o); ok {
		o.first = first
		o.err = fmt.Errorf("the file of the object %q is in its way: get it separately, with an explicit file name", first)
		return o
	}
	if !o.folder {
		n.taken = append(n.taken, o)
		if n.folded != nil {
			n.folded[n.fold(o.name)] = key
		}
	}
	return o
}

// free releases the name of key.
func (n *names) free(key string) {
	n.taken = slices.DeleteFunc(n.taken, func(o object) bool { return o.key == key })
	maps.DeleteFunc(n.folded, func(_, k string) bool { return k == key })
}

// clash returns the key whose file has the same name as o or one of its parent directories.
func (n *names) clash(o object) (key string, found bool) {
	for len(n.taken) > 0 && !strings.HasPrefix(o.key, n.taken[len(n.taken)-1].key) {
		n.taken = n.taken[:len(n.taken)-1]
	}
	for _, t := range n.taken {
		if o.name == t.name || strings.HasPrefix(o.name, t.name+"/") {
			return t.key, true
		}
	}
	if o.folder {
		return "", false
	}
	key, found = n.folded[n.fold(o.name)]
	return key, found
}

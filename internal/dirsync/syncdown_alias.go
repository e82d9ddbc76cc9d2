package dirsync

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// An alias is a name under which a key reaches a file that its directory lists with another spelling.
// Windows and macOS ignore case, and macOS also ignores Unicode normalization. The merge compares names
// byte by byte, so it takes such a file for one that has no object.
type alias struct {
	name string // with slashes
	// before is the file that the name resolved to before its download, or nil. The walk may have found
	// that file, and the system's cache may still return it for the other spelling.
	before fs.FileInfo
}

// aliasOf is called with the name of a key for which the walk found no file. It returns nil if that name
// is no alias, as on a file system that compares names exactly.
func (s *syncDown) aliasOf(name string) *alias {
	if !s.Delete || s.dir == nil {
		return nil
	}
	fi, err := s.dir.Lstat(filepath.FromSlash(name))
	if err == nil && fi.Mode().IsRegular() {
		return &alias{name, fi}
	}
	if s.names.folded != nil { // a new file gets another spelling if its directory has one
		return &alias{name: name}
	}
	return nil
}

// noteExcluded protects the file of a key that is left out, which the rules may not exclude under its
// own spelling.
func (s *syncDown) noteExcluded(info engine.Info) {
	if s.names.folded == nil || tombstone.Is(info.Record) {
		return
	}
	name, _ := s.names.below(info.Key)
	if a := s.aliasOf(name); a != nil && a.before != nil && fspath.CheckNoLink(s.dir, filepath.Dir(filepath.FromSlash(name))) == nil {
		s.excluded = append(s.excluded, *a)
	}
}

// withoutAliased removes from the extra files those that an alias resolves to. The downloads must have
// ended, because they replace files.
func (s *syncDown) withoutAliased(extras []extra, aliases []alias) ([]extra, error) {
	if len(extras) == 0 || len(aliases) == 0 {
		return extras, nil
	}
	// os.SameFile compares only pairs, so group the files first. A file whose size or time has changed
	// since the walk is never deleted.
	type group struct{ size, time int64 }
	groupOf := func(fi fs.FileInfo) group { return group{fi.Size(), fi.ModTime().UnixNano()} }
	groups := map[group][]*extra{}
	for i, e := range extras {
		groups[groupOf(e.info)] = append(groups[groupOf(e.info)], &extras[i])
	}
	aliased := map[string]bool{}
	for _, a := range aliases {
		now, err := s.dir.Lstat(filepath.FromSlash(a.name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, inDir("nothing was deleted: examine", s.dir, a.name, err)
		}
		for _, fi := range []fs.FileInfo{a.before, now} {
			if fi == nil {
				continue
			}
			for _, e := range groups[groupOf(fi)] {
				// Some network and FUSE file systems invent an inode number for each spelling.
				if os.SameFile(fi, e.info) || strings.EqualFold(a.name, e.Name) {
					aliased[e.Name] = true
				}
			}
		}
	}
	return slices.DeleteFunc(extras, func(e extra) bool { return aliased[e.Name] }), nil
}

// looksFolded is foldsCase for a mirror that may create no file. It looks up an existing file under
// another spelling.
func (s *syncDown) looksFolded(ctx context.Context) bool {
	for e, err := range s.files(ctx) {
		if err != nil {
			break // the next walk reports it
		}
		dir := "."
		for name := range strings.SplitSeq(e.Name, "/") {
			other := strings.ToUpper(name)
			if other == name {
				other = strings.ToLower(name)
			}
			if other != name && e.info != nil {
				return s.resolvesUnlisted(dir, other)
			}
			dir = path.Join(dir, name)
		}
	}
	return false
}

// resolvesUnlisted reports whether name exists in dir, although dir has no entry with that spelling. A link
// has its own entry.
func (s *syncDown) resolvesUnlisted(dir, name string) bool {
	if _, err := s.dir.Lstat(filepath.Join(dir, name)); err != nil {
		return false
	}
	entries, err := fs.ReadDir(s.dir.FS(), dir)
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name })
}

package transfer

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// An ignorePlace is the location of a .gitignore relative to the tree. The zero value is the tree's
// root.
type ignorePlace struct {
	top    string // the path from a file above the tree to the tree, with its slash
	folder string // the directory of a file inside the tree, with its slash
}

// placesOf returns the locations of a file that is in a parent or a subdirectory of the local directory
// dir. Symbolic links may give it several. The location without links, which git uses, comes first.
func placesOf(file, dir string) (places []ignorePlace) {
	if dir == "" {
		return nil
	}
	for _, top := range slices.Backward(absolute([]string{fspath.Resolve(dir)})) {
		for _, home := range slices.Backward(absolute([]string{homeOf(file)})) {
			at := ignorePlace{top: pathDown(home, top), folder: pathDown(top, home)}
			if at != (ignorePlace{}) && !slices.Contains(places, at) {
				places = append(places, at)
			}
		}
	}
	return places
}

func homeOf(file string) string { return filepath.Dir(fspath.Resolve(file)) }

// pathDown returns the path from the directory outer to a directory inside it, with a slash after each
// part, or else "".
func pathDown(outer, inner string) string {
	down, err := filepath.Rel(outer, inner)
	if err != nil || down == "." || !filepath.IsLocal(down) {
		return ""
	}
	return filepath.ToSlash(down) + "/"
}

// withoutWholeTree returns a file's text without the lines that cover the whole tree, such as dist or
// dist/*. A user who names dist as the tree intends to mirror it, although git ignores it.
func (p ignorePlace) withoutWholeTree(text string) string {
	if p.folder != "" {
		return text
	}
	var rest strings.Builder
	for line := range strings.Lines(text) {
		m := gitMatcher(line, "")
		if !m.Match(p.top+"\x00") || !m.Match(p.top+"\x01\x01") { // two names that have nothing in common
			rest.WriteString(line)
		}
	}
	return rest.String()
}

// askFor reports whether one of the rules includes name.
func (r Rules) askFor(name string) bool {
	return slices.ContainsFunc(r, func(rule Rule) bool { return rule.include && rule.covers(name) })
}

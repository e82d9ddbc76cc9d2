package dirsync

import (
	"path/filepath"
	"strings"

	"github.com/git-pkgs/gitignore"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// An ignorePlace is the location of a .gitignore relative to the tree. The zero value is the tree's
// root.
type ignorePlace struct {
	top    string // the path from a file above the tree to the tree, with its slash
	folder string // the directory of a file inside the tree, with its slash
}

// placesOf returns the locations of a file relative to the local directory dir, each with the higher of the two
// directories. Symbolic links may give it several. A file that is neither in dir, above it nor below it counts as being in dir.
func placesOf(file, dir string) map[ignorePlace]string {
	places := map[ignorePlace]string{}
	homes := absolute([]string{filepath.Dir(fspath.Resolve(file)), filepath.Dir(fspath.Real(file))})
	for _, top := range absolute([]string{dir}) {
		for _, home := range homes {
			switch at := (ignorePlace{top: pathDown(home, top), folder: pathDown(top, home)}); {
			case at.top != "":
				places[at] = home
			case at.folder != "" || home == top:
				places[at] = dir
			}
		}
	}
	if len(places) == 0 {
		places[ignorePlace{}] = dir
	}
	return places
}

// pathDown returns the path from the directory outer to a directory inside it, with a slash after each
// part, or else "".
func pathDown(outer, inner string) string {
	down, err := filepath.Rel(outer, inner)
	if err != nil || down == "." || !filepath.IsLocal(down) {
		return ""
	}
	return filepath.ToSlash(down) + "/"
}

// ignoresAllIn reports whether a line, such as dist/*, ignores every name in the directory top.
func ignoresAllIn(top, line string) bool {
	m := gitMatcher(line)
	lookInside(m, top)
	return m.Match(top+"\x00") && m.Match(top+"\x01\x01") // two names that have nothing in common
}

// lookInside lets m judge the names in the directory top, even if m ignores that directory or one above it.
func lookInside(m *gitignore.Matcher, top string) {
	for depth := range strings.Count(top, "/") {
		m.AddPatterns([]byte("!/"+strings.Repeat("*/", depth+1)), "")
	}
}

package dirsync

import (
	"cmp"
	"slices"
	"strings"

	"github.com/git-pkgs/gitignore"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// An ignoreFile is a .gitignore. It excludes .git and what git ignores.
type ignoreFile struct {
	text   string
	trees  []*gitTree // one for each location of the file
	placed bool       // by Rules.in; until then, the file counts as being at the root of the tree
}

// joinForGit returns one Rule for the lines of a .gitignore, or none if there is no line.
func joinForGit(lines Rules) Rules {
	if len(lines) == 0 {
		return nil
	}
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(line.given + "\n")
	}
	f := &ignoreFile{text: text.String()}
	f.trees = []*gitTree{f.treeAt(lines[0].file, ignorePlace{}, Source{})}
	return Rules{{git: f, file: lines[0].file, log: lines[0].log, seen: new(seen)}}
}

// treeAt returns the tree for the file, which has the given path, at one of its locations.
func (f *ignoreFile) treeAt(path string, at ignorePlace, root Source) *gitTree {
	return &gitTree{ignorePlace: at, root: root, given: gitText{path: path, lines: f.text, folder: at.folder}}
}

// gitMatcher reads text as the .gitignore of the root of the tree.
func gitMatcher(text string) *gitignore.Matcher {
	m := gitignore.New("") // without a root, it reads no file and no settings
	m.AddPatterns([]byte(withPlainSlashes(text)), "")
	return m
}

// in returns the rules with each .gitignore at its location relative to the local tree.
func (r Rules) in(local Source) Rules {
	r = slices.Clone(r)
	for i, rule := range r {
		if rule.git == nil || rule.git.placed {
			continue
		}
		f := *rule.git
		f.placed = true
		f.trees = nil
		if local.dir == "" {
			f.trees = append(f.trees, f.treeAt(rule.file, ignorePlace{}, local))
		} else {
			for at, root := range placesOf(rule.file, local.dir) {
				f.trees = append(f.trees, f.treeAt(rule.file, at, Dir(root)))
			}
		}
		r[i].git = &f
	}
	return r
}

// gitErr returns the error of a .gitignore below a given one that could not be read.
func (r Rules) gitErr() (err error) {
	for _, rule := range r {
		if rule.git == nil {
			continue
		}
		for _, t := range rule.git.trees {
			err = cmp.Or(err, t.failure())
		}
	}
	return err
}

// String returns the lines as [Rules.String] does. A journal identifies its run by that text.
func (f *ignoreFile) String() string {
	var lines Rules
	for line := range strings.Lines(strings.ReplaceAll(f.text, "\r", "\n")) {
		pattern := usage.Pattern(line)
		rule, err := newRule(pattern, false)
		if err != nil || strings.HasPrefix(pattern, "!") {
			rule = Rule{text: pattern}
		}
		lines = append(lines, rule)
	}
	return lines.String()
}

// inGitFolder reports whether name is a .git, or is in one.
func inGitFolder(name string) bool { return strings.Contains("/"+name+"/", "/.git/") }

// ignores reports whether git leaves out the named file.
func (f *ignoreFile) ignores(name string) bool {
	return inGitFolder(name) || slices.ContainsFunc(f.trees, func(t *gitTree) bool { return t.ignores(name) })
}

// anyName is a name that only a * matches, as in logs/*.
const anyName = "\x00any name\x00"

// ignoresAllIn is like ignores, but for everything that a directory may hold.
func (f *ignoreFile) ignoresAllIn(folder string) bool {
	return inGitFolder(folder) || slices.ContainsFunc(f.trees, func(t *gitTree) bool { return t.ignoresAllIn(folder) })
}

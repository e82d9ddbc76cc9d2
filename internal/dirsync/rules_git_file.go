package dirsync

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/git-pkgs/gitignore"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// A gitText is a .gitignore or an info/exclude, at its location in a [gitTree].
type gitText struct {
	path   string // for messages
	lines  string
	folder string // the highest directory of the gitTree in which it applies
	above  string // the path to folder from the directory that its lines count from, with its slash
}

// relative returns a name below folder as the lines see it.
func (t gitText) relative(name string) string { return t.above + name[len(t.folder):] }

// A gitFile is a compiled gitText. All directories below it share it.
type gitFile struct {
	gitText
	git           *gitignore.Matcher
	lastException int              // the number of the last line that begins with !, or 0
	opened        map[int]*gitFile // the results of inside, by depth; the gitTree's mutex guards it
}

func (t gitText) compile() *gitFile {
	f := &gitFile{gitText: t, git: gitMatcher(t.lines), opened: map[int]*gitFile{}}
	for i, line := range strings.Split(strings.TrimPrefix(t.lines, "\ufeff"), "\n") {
		if strings.HasPrefix(line, "!") {
			f.lastException = i + 1
		}
	}
	return f
}

// inside returns a file that judges the entries of a directory by their own names, even if f ignores the directory.
// That happens if it leads to the tree, or if a deeper file takes it back.
func (f *gitFile) inside(folder string) *gitFile {
	folder = f.relative(folder)
	if folder == "" || !f.git.Match(folder) {
		return f
	}
	depth := strings.Count(folder, "/")
	if f.opened[depth] == nil {
		open := *f
		open.git = gitMatcher(f.lines)
		lookInside(open.git, folder)
		f.opened[depth] = &open
	}
	return f.opened[depth]
}

func (s Source) isRegular(name string) bool {
	info, err := s.lstat(name)
	return err == nil && info.Mode().IsRegular()
}

// readLines returns the text of a file of patterns in src.
func readLines(src Source, name string) (string, error) {
	f, err := src.fsys.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // it was only read
	return ReadPatterns(f, src.path(name))
}

// repositoryOf returns the nearest directory at or above dir that has a .git, and the path from there to dir as
// [pathDown] does. If there is none, it returns dir.
func repositoryOf(dir string) (top, down string) {
	dir = fspath.Real(dir)
	for top = dir; ; top = filepath.Dir(top) {
		if _, err := os.Stat(filepath.Join(top, ".git")); err == nil {
			return top, pathDown(top, dir)
		}
		if top == filepath.Dir(top) {
			return dir, ""
		}
	}
}

// excludeFileOf returns the info/exclude of the repository whose work tree is dir. info is nil if there is none.
func excludeFileOf(dir string) (path string, info fs.FileInfo) {
	git := filepath.Join(dir, ".git")
	if _, err := os.Stat(git); err != nil {
		return "", nil
	}
	git = pointedTo(git, "gitdir: ", git)                     // in a submodule or a linked work tree
	git = pointedTo(filepath.Join(git, "commondir"), "", git) // in a linked work tree
	path = filepath.Join(git, "info", "exclude")
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return "", nil
	}
	return path, info
}

// pointedTo returns the directory that a file of git names after label, or orElse if there is no such file.
func pointedTo(file, label, orElse string) string {
	dir := Dir(filepath.Dir(file))
	if !dir.isRegular(filepath.Base(file)) {
		return orElse
	}
	text, err := readLines(dir, filepath.Base(file))
	target, ok := strings.CutPrefix(strings.TrimRight(text, "\r\n"), label)
	switch {
	case err != nil || !ok:
		return orElse
	case filepath.IsAbs(target):
		return target
	}
	return filepath.Join(fspath.Real(dir.dir), target)
}

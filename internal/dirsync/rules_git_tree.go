package dirsync

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/git-pkgs/gitignore"
)

// A gitTree determines what git ignores in a tree, by one .gitignore at one location and those below it. It reads
// each file once, so a download that replaces or deletes one does not change the result. It is safe for concurrent use.
//
// Its directory names are relative to root, and end in a slash.
type gitTree struct {
	ignorePlace
	root Source // the higher of the file's directory and the tree, or zero if there are no other files

	mu      sync.Mutex
	folders map[string]*gitFolder
	err     error // of the first file that could not be read
}

// A gitFolder is the files that apply in a directory, from the highest down.
type gitFolder struct {
	files []gitFile
	git   *gitignore.Matcher
}

// ignoredFolder is a directory that git does not enter.
var ignoredFolder = new(gitFolder).with("", "*", "")

// A gitFile is a .gitignore.
type gitFile struct {
	folder, text  string
	lastException int // the number of the last line that begins with !, or 0
}

// newGitTree returns the tree for the given file, which has the given text.
func newGitTree(text string, at ignorePlace, root Source) *gitTree {
	// A user who names dist as the tree intends to transfer it, although git ignores dist/*. But a * is also meant
	// for the tree: the lines after it list what to transfer.
	text = withoutLines(text, func(line string) bool { return ignoresAllIn(at.top, line) && !ignoresAllIn("", line) })
	return &gitTree{ignorePlace: at, root: root, folders: map[string]*gitFolder{at.folder: new(gitFolder).with(at.folder, text, at.top)}}
}

func withoutLines(text string, drop func(line string) bool) string {
	return strings.Join(slices.DeleteFunc(strings.Split(text, "\n"), drop), "\n")
}

// with returns the files of f, and then that of a directory. top is the directory of the tree.
func (f *gitFolder) with(folder, text, top string) *gitFolder {
	file := gitFile{folder: folder, text: text}
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		if strings.HasPrefix(line, "!") {
			file.lastException = i + 1
		}
	}
	in := &gitFolder{files: append(slices.Clip(f.files), file), git: gitMatcher("")}
	for _, file := range in.files {
		in.git.AddPatternsWithSource([]byte(file.text), strings.TrimSuffix(file.folder, "/"), file.folder)
	}
	lookInside(in.git, top)
	return in
}

// ignores reports whether git ignores a name of the tree. A directory's name ends in a slash.
func (t *gitTree) ignores(name string) bool {
	f := t.folderOf(name)
	return f != nil && f.git.Match(t.top+name)
}

// ignoresAllIn reports whether git certainly ignores everything that a directory of the tree may hold.
func (t *gitTree) ignoresAllIn(folder string) bool {
	name := folder + "/" + anyName
	f := t.folderOf(name)
	if f == nil || f == ignoredFolder {
		return f == ignoredFolder
	}
	line := f.git.MatchDetail(t.top + name)
	if !line.Ignored || !onlyStars(path.Base(line.Pattern)) {
		return false
	}
	return !slices.ContainsFunc(f.files, func(file gitFile) bool { // an exception after that line
		return (file.folder == line.Source && file.lastException > line.Line) || (len(file.folder) > len(line.Source) && file.lastException > 0)
	})
}

// folderOf returns the directory that holds a name of the tree, or nil if the given file does not apply there.
func (t *gitTree) folderOf(name string) *gitFolder {
	folder := parentOf(t.top + name)
	if !strings.HasPrefix(folder, t.folder) {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.enter(folder)
}

// parentOf returns the directory of a name, with its slash, or "".
func parentOf(name string) string {
	folder, _ := path.Split(strings.TrimSuffix(name, "/"))
	return folder
}

// enter returns the files that apply in a directory.
func (t *gitTree) enter(folder string) *gitFolder {
	if f, ok := t.folders[folder]; ok {
		return f
	}
	f := t.enter(parentOf(folder))
	if f == ignoredFolder || f.git.Match(folder) {
		return ignoredFolder
	}
	if t.root.fsys == nil {
		return f
	}
	text, err := t.read(folder + ".gitignore")
	if top, above := strings.CutPrefix(t.top, folder); above {
		text = withoutLines(text, func(line string) bool { return ignoresAllIn(top, line) })
	}
	switch {
	case err != nil:
		t.err = cmp.Or(t.err, fmt.Errorf("find out what git ignores: %w", err))
		f = ignoredFolder
	case text != "":
		f = f.with(folder, text, t.top)
	}
	t.folders[folder] = f
	return f
}

// read returns the text of a .gitignore, or "" if there is none. Like git, it follows no link to the file. A
// directory that can't be searched has no file that could be sent or deleted.
func (t *gitTree) read(name string) (string, error) {
	if !filepath.IsLocal(name) || !t.isRegular(name) { // a key may lead out of the tree
		return "", nil
	}
	b, err := fs.ReadFile(t.root.fsys, name)
	return string(b), err
}

func (t *gitTree) isRegular(name string) bool {
	var info fs.FileInfo
	var err error
	if t.root.dir != "" {
		info, err = os.Lstat(t.root.path(name))
	} else {
		info, err = fs.Lstat(t.root.fsys, name)
	}
	return err == nil && info.Mode().IsRegular()
}

// failure returns the error of the first file that could not be read. Everything beside such a file counts as ignored.
func (t *gitTree) failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

package dirsync

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/git-pkgs/gitignore"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// A gitTree determines what git ignores in a tree, by one .gitignore at one location, those below it, and the
// info/exclude files of their repositories. It reads each file once, so a download that replaces one does not change
// the result. It is safe for concurrent use.
//
// Its directory names are relative to root, and end in a slash.
type gitTree struct {
	ignorePlace
	root      Source // the higher of the file's directory and the tree, or zero if there are no other files
	given     gitText
	everyLine bool // it also applies the lines that ignore the whole tree

	mu       sync.Mutex
	folders  map[string]*gitFolder
	dropped  []string      // the lines that ignore the whole tree, each with its file, for messages
	excludes []fs.FileInfo // of the info/exclude files that were read
	err      error         // of the first file that could not be read
}

// A gitFolder is the files that apply in a directory, from the highest down. None of them ignores that directory.
type gitFolder struct{ files []*gitFile }

// ignoredFolder is a directory that git does not enter.
var ignoredFolder = new(gitFolder)

// ignores reports whether git ignores a name of the tree. A directory's name ends in a slash.
func (t *gitTree) ignores(name string) bool {
	f := t.folderOf(name)
	return f != nil && name != "" && f.ignores(t.top+name)
}

// ignoresAllIn reports whether git certainly ignores everything that a directory of the tree may hold.
func (t *gitTree) ignoresAllIn(folder string) bool {
	name := folder + "/" + anyName
	f := t.folderOf(name)
	if f == nil || f == ignoredFolder {
		return f == ignoredFolder
	}
	line, by := f.match(t.top + name)
	if !line.Ignored || !onlyStars(path.Base(line.Pattern)) || f.files[by].lastException > line.Line {
		return false
	}
	return !slices.ContainsFunc(f.files[by+1:], func(deeper *gitFile) bool { return deeper.lastException > 0 })
}

// ignores reports whether git ignores an entry of the directory.
func (f *gitFolder) ignores(name string) bool {
	line, _ := f.match(name)
	return f == ignoredFolder || line.Ignored
}

// match returns the line that decides about an entry of the directory, and the index of its file.
func (f *gitFolder) match(name string) (_ gitignore.MatchResult, by int) {
	for i, file := range slices.Backward(f.files) {
		if line := file.git.MatchDetail(file.relative(name)); line.Matched {
			return line, i
		}
	}
	return gitignore.MatchResult{}, -1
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
	parent := new(gitFolder)
	if folder != t.folder {
		parent = t.enter(parentOf(folder))
	}
	leadsToTree := strings.HasPrefix(t.top, folder)
	if parent == ignoredFolder || (!leadsToTree && parent.ignores(folder)) {
		return ignoredFolder
	}
	f := ignoredFolder
	if own, err := t.filesIn(folder); err != nil {
		t.err = cmp.Or(t.err, fmt.Errorf("find out what git ignores: %w", err))
	} else {
		f = parent.with(folder, own)
	}
	if t.folders == nil {
		t.folders = map[string]*gitFolder{}
	}
	t.folders[folder] = f
	return f
}

// with returns the files that apply in a subdirectory, which has its own files too.
func (f *gitFolder) with(folder string, own []*gitFile) *gitFolder {
	files := slices.Concat(f.files, own)
	for i, file := range files {
		files[i] = file.inside(folder)
	}
	if slices.Equal(files, f.files) {
		return f
	}
	return &gitFolder{files}
}

// filesIn returns the files that begin to apply in a directory. As in git, info/exclude has the lower priority.
func (t *gitTree) filesIn(folder string) (files []*gitFile, err error) {
	exclude, err := t.readExclude(folder)
	if err != nil {
		return nil, err
	}
	own := t.given
	if folder != t.folder {
		if own, err = t.readIgnore(folder); err != nil {
			return nil, err
		}
	}
	for _, text := range []gitText{exclude, own} {
		if text.lines == "" {
			continue
		}
		if strings.HasPrefix(t.top, folder) && !t.everyLine {
			text.lines = t.linesForTree(text)
		}
		files = append(files, text.compile())
	}
	return files, nil
}

// linesForTree returns the lines of a file at or above the tree, without those that ignore all of the tree. A user
// who names dist as the tree intends to transfer it, although git ignores dist/*. But a * in the given file is also
// meant for the tree: the lines after it list what to transfer.
func (t *gitTree) linesForTree(text gitText) string {
	var kept strings.Builder
	for line := range strings.Lines(text.lines) {
		meant := text == t.given && ignoresAllIn("", line)
		if meant || !ignoresAllIn(text.relative(t.top), line) {
			kept.WriteString(line)
			continue
		}
		t.dropped = append(t.dropped, fmt.Sprintf("'%s' in %s", strings.TrimSpace(line), text.path))
	}
	return kept.String()
}

// withEveryLine returns a tree that also applies the lines which ignore the whole tree, and describes the last of
// them. It returns nil if there is none.
func (t *gitTree) withEveryLine() (_ *gitTree, line string) {
	t.folderOf(anyName) // reads the files down to the tree
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.dropped) == 0 {
		return nil, ""
	}
	return &gitTree{ignorePlace: t.ignorePlace, root: t.root, given: t.given, everyLine: true}, t.dropped[len(t.dropped)-1]
}

// readIgnore returns the .gitignore of a directory, which is empty if there is none. Like git, it follows no link to
// the file. A directory that can't be searched has no file that could be sent or deleted.
func (t *gitTree) readIgnore(folder string) (text gitText, err error) {
	name := folder + ".gitignore"
	if t.root.fsys == nil || !filepath.IsLocal(name) || !t.root.isRegular(name) { // a key may lead out of the tree
		return gitText{}, nil
	}
	text = gitText{path: t.root.path(name), folder: folder}
	text.lines, err = readLines(t.root, name)
	return text, err
}

// readExclude returns the info/exclude of the repository that begins in a directory, which is empty if there is
// none. For the given file's directory, the repository may also begin higher up.
func (t *gitTree) readExclude(folder string) (text gitText, err error) {
	if t.root.dir == "" || !filepath.IsLocal(folder+".git") {
		return gitText{}, nil
	}
	text.folder = folder
	dir := t.root.path(folder)
	if folder == t.folder {
		dir, text.above = repositoryOf(dir)
	}
	var info fs.FileInfo
	if text.path, info = excludeFileOf(dir); info == nil {
		return gitText{}, nil
	}
	t.excludes = append(t.excludes, info)
	text.lines, err = readLines(Dir(filepath.Dir(text.path)), filepath.Base(text.path))
	return text, err
}

// reads reports whether the tree takes lines from one of its files, other than the given one.
func (t *gitTree) reads(e Entry) bool {
	if fspath.IsGitignore(e.Name) && t.folderOf(e.Name) != nil {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return isOneOf(e.info, t.excludes)
}

// failure returns the error of the first file that could not be read. Everything beside such a file counts as ignored.
func (t *gitTree) failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

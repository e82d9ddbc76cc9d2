package transfer

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/git-pkgs/gitignore"
)

// A gitTree determines what git ignores in a tree, by the .gitignore files of the rules, those inside
// the tree, and those in between. It holds only the files along the path to one name, so query names
// roughly in order.
//
// Its directory names are relative to root, and end in a slash.
type gitTree struct {
	root  string // the local directory of the highest file, or "" for an FS
	top   string // the directory of the tree
	given []gitText
	way   []gitFolder // from root to the latest name
}

// A gitText is a .gitignore in its directory.
type gitText struct{ folder, file, text string }

// A gitFolder is a directory with the files that apply in it.
type gitFolder struct {
	name  string
	texts []gitText
	git   *gitignore.Matcher
}

func newGitTree(rules Rules, dir string) *gitTree {
	t := &gitTree{root: dir}
	var places []ignorePlace
	for _, rule := range rules {
		if rule.git == nil {
			continue
		}
		at := append(placesOf(rule.file, dir), ignorePlace{})[0]
		if len(at.top) > len(t.top) {
			t.root = homeOf(rule.file)
			t.top = at.top
		}
		places = append(places, at)
		t.given = append(t.given, gitText{file: rule.file, text: rule.git.text})
	}
	for i, at := range places {
		t.given[i].folder = strings.TrimSuffix(t.top, at.top) + at.folder
	}
	t.way = []gitFolder{t.read("", gitFolder{git: gitMatcher("", "")})}
	return t
}

// match returns the line that decides on a name of the tree. A directory's name ends in a slash.
func (t *gitTree) match(name string) gitignore.MatchResult {
	return t.folderOf(name).git.MatchDetail(t.top + name)
}

// hasExceptions reports whether a line that begins with ! may apply to a name of the tree.
func (t *gitTree) hasExceptions(name string) bool {
	return slices.ContainsFunc(t.folderOf(name).texts, func(f gitText) bool { return strings.Contains(f.text, "!") })
}

// folderOf moves to the directory that holds a name of the tree.
func (t *gitTree) folderOf(name string) gitFolder {
	name = t.top + strings.TrimSuffix(name, "/")
	t.way = slices.DeleteFunc(t.way, func(f gitFolder) bool { return !strings.HasPrefix(name, f.name) })
	for {
		last := t.way[len(t.way)-1]
		next, _, isFolder := strings.Cut(name[len(last.name):], "/")
		if !isFolder {
			return last
		}
		t.way = append(t.way, t.read(last.name+next+"/", last))
	}
}

// read adds the files of a directory to those of its parent.
func (t *gitTree) read(folder string, parent gitFolder) gitFolder {
	own := t.onDisk(folder)
	for _, f := range t.given {
		if f.folder == folder {
			own = append(own, f)
		}
	}
	if len(own) == 0 {
		return gitFolder{name: folder, texts: parent.texts, git: parent.git}
	}
	in := gitFolder{name: folder, texts: slices.Concat(parent.texts, own), git: gitMatcher("", "")}
	for _, f := range in.texts {
		in.git.AddPatternsWithSource([]byte(f.text), strings.TrimSuffix(f.folder, "/"), f.file)
	}
	for depth := range strings.Count(t.top, "/") { // look inside the tree, even if git ignores its directory
		in.git.AddPatterns([]byte("!/"+strings.Repeat("*/", depth+1)), "")
	}
	return in
}

// maxIgnoreBytes limits the size of a file that is read only for warnings.
const maxIgnoreBytes = 1 << 20

// onDisk returns the .gitignore of a directory, if it has a readable one. Like git, it follows no link
// to the file.
func (t *gitTree) onDisk(folder string) []gitText {
	name := filepath.FromSlash(folder + ".gitignore")
	if t.root == "" || !filepath.IsLocal(name) { // a key may lead out of the tree
		return nil
	}
	file := filepath.Join(t.root, name)
	if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() || info.Size() > maxIgnoreBytes {
		return nil
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	text := string(b)
	if top, above := strings.CutPrefix(t.top, folder); above {
		text = ignorePlace{top: top}.withoutWholeTree(text)
	}
	return []gitText{{folder: folder, file: file, text: text}}
}

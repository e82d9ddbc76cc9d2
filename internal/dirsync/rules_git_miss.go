package dirsync

import (
	"fmt"
	"path"
	"slices"

	"github.com/gobwas/glob"
)

// doubts returns the doubts about a .gitignore that [Rules.in] has placed.
func (f *ignoreFile) doubts() (all []*doubt) {
	for _, t := range f.trees {
		if whole, line := t.withEveryLine(); whole != nil {
			all = append(all, allowListDoubt(whole, line))
		}
	}
	return all
}

// placeholders are the names of the files that only keep a directory in git.
var placeholders = []string{".gitignore", ".gitkeep", ".keep"}

// allowListDoubt is the doubt about a line that ignores the whole tree, as app/* does. That line has no effect, but
// with an exception such as !app/public/ it may begin a list of what to transfer. whole applies the line.
func allowListDoubt(whole *gitTree, line string) *doubt {
	d := &doubt{matches: whole.ignores}
	d.evidence = &evidence{
		is: func(name string) bool {
			return !slices.Contains(placeholders, path.Base(name)) && !inGitFolder(name) && !whole.ignores(name)
		},
		mayBeIn: func(folder string) bool { return !inGitFolder(folder) && !whole.ignoresAllIn(folder) },
	}
	d.explain = func(name string) string {
		return fmt.Sprintf("the line %s ignores the whole local directory, including %q, but an exception takes back %q: "+
			"if nothing but the exceptions is to be transferred, list them before the .gitignore, as in the include pattern '%s'; "+
			"otherwise replace the .gitignore with the exclude pattern '**/.git', and one for each file that must stay private",
			line, name, d.evidence.found, exactly(d.evidence.found))
	}
	return d
}

// exactly returns the pattern for one file or directory.
func exactly(name string) string { return "/" + glob.QuoteMeta(name) }

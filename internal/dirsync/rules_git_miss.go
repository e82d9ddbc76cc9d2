package dirsync

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/gobwas/glob"
)

// doubts returns the doubts about a .gitignore that [Rules.in] has placed.
func (f *ignoreFile) doubts() (all []*doubt) {
	for _, t := range f.trees {
		if whole, line := t.withEveryLine(); whole != nil {
			all = append(all, allowListDoubt(whole, line))
		}
		if literal := literalBrackets(t.given); literal.lines != "" {
			all = append(all, bracketDoubt(&gitTree{ignorePlace: t.ignorePlace, given: literal}))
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

// hasClass matches a line with an unescaped pair of brackets.
var hasClass = regexp.MustCompile(`^(\\.|[^\\])*\[.*\]`)

// literalBrackets returns the lines that have brackets, with those escaped, and the exceptions after them.
func literalBrackets(text gitText) gitText {
	var lines strings.Builder
	for line := range strings.Lines(text.lines) {
		switch isException := strings.HasPrefix(line, "!"); {
		case isException && lines.Len() > 0:
			lines.WriteString(line)
		case !isException && hasClass.MatchString(line):
			lines.WriteString(escapeAny(line, "[]"))
		}
	}
	text.lines = lines.String()
	return text
}

// bracketDoubt is the doubt about the lines of a .gitignore whose brackets may be part of a name. literal has those
// lines with escapes.
func bracketDoubt(literal *gitTree) *doubt {
	return &doubt{
		matches: func(name string) bool { return strings.Contains(literal.top+name, "[") && literal.ignores(name) },
		explain: func(name string) string {
			return fmt.Sprintf(`a line in %s would match %q if its brackets were part of the name, but git does not ignore that name: `+
				`to exclude it, put \ before each bracket in the line; to transfer it, add the include pattern '%s' after the .gitignore`,
				literal.given.path, name, exactly(name))
		},
	}
}

// exactly returns the pattern for one file or directory.
func exactly(name string) string { return "/" + glob.QuoteMeta(name) }

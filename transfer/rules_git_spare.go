package transfer

import (
	"strings"
	"sync"

	"github.com/git-pkgs/gitignore"
)

// A spareList has the names that a mirror does not delete although its rules include them: those that a
// .gitignore of the rules ignores relative to its own location. It is safe for concurrent use.
type spareList struct {
	files  []displaced
	warned sync.Once
}

// A displaced is a .gitignore above or below the root of the tree, interpreted as git does at that
// location.
type displaced struct {
	ignorePlace
	rule  Rule
	later Rules
	git   *gitignore.Matcher
}

// sparedIn returns the spareList for a mirror from or to the local directory dir.
func (r Rules) sparedIn(dir string) *spareList {
	l := new(spareList)
	for i, rule := range r {
		if rule.git == nil {
			continue
		}
		for _, at := range placesOf(rule.file, dir) {
			git := gitMatcher(at.withoutWholeTree(rule.git.text), strings.TrimSuffix(at.folder, "/"))
			l.files = append(l.files, displaced{ignorePlace: at, rule: rule, later: r[i+1:], git: git})
		}
	}
	return l
}

// fileOf returns the file that spares name, or nil.
func (l *spareList) fileOf(name string) *displaced {
	for i, d := range l.files {
		if d.git.Match(d.top+name) && !d.later.askFor(name) {
			return &l.files[i]
		}
	}
	return nil
}

func (l *spareList) has(name string) bool { return l.fileOf(name) != nil }

// warn reports the first name that has been spared.
func (l *spareList) warn(name string) {
	const warning = "names that git ignores are not deleted: exclude them if this is meant, or else include them after the file, which overrides all of its lines"
	l.warned.Do(func() {
		if d := l.fileOf(name); d.rule.log != nil {
			d.rule.warnAlways(warning, name, d.git.MatchDetail(d.top+name).Pattern)
		}
	})
}

package dirsync

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/git-pkgs/gitignore"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// An ignoreFile is a .gitignore. It excludes .git and what git ignores.
//
// It also has a wider interpretation, on which a job may rely to keep files from being sent or deleted: its lines
// count from the root of the tree, both by git's rules and as patterns of [Exclude]. A transfer refuses a name that
// only this interpretation excludes.
type ignoreFile struct {
	text   string
	trees  []*gitTree // one for each location of the file
	placed bool       // by Rules.in; until then, the file counts as being at the root of the tree

	atRoot *gitignore.Matcher
	lines  []ignoreLine
}

// An ignoreLine is a line as a pattern. Its Rule has no choices if the line has only git's meaning.
type ignoreLine struct {
	Rule
	takesBack *gitignore.Matcher // nil unless the line begins with !
}

// joinForGit returns one Rule for the lines of a .gitignore, or none if there is no line.
func joinForGit(lines Rules) Rules {
	if len(lines) == 0 {
		return nil
	}
	f := new(ignoreFile)
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(line.given + "\n")
		for part := range strings.SplitSeq(line.given, "\r") { // for git, a carriage return does not end a line
			if pattern := usage.Pattern(part); pattern != "" {
				f.lines = append(f.lines, newIgnoreLine(pattern))
			}
		}
	}
	f.text = text.String()
	f.atRoot = gitMatcher(f.text)
	f.trees = []*gitTree{f.treeAt(lines[0].file, ignorePlace{}, Source{})}
	return Rules{{git: f, file: lines[0].file, log: lines[0].log, seen: new(seen)}}
}

// treeAt returns the tree for the file, which has the given path, at one of its locations.
func (f *ignoreFile) treeAt(path string, at ignorePlace, root Source) *gitTree {
	return &gitTree{ignorePlace: at, root: root, given: gitText{path: path, lines: f.text, folder: at.folder}}
}

func newIgnoreLine(pattern string) ignoreLine {
	line := ignoreLine{Rule: Rule{text: pattern}}
	if strings.HasPrefix(pattern, "!") {
		line.takesBack = gitMatcher(pattern)
	} else if rule, err := newRule(pattern, false); err == nil {
		line.Rule = rule
		line.choices = slices.DeleteFunc(rule.choices, func(c choice) bool { return strings.HasPrefix(c.text, "/") })
	}
	return line
}

// gitMatcher reads text as the .gitignore of the root of the tree.
func gitMatcher(text string) *gitignore.Matcher {
	m := gitignore.New("") // without a root, it reads no file and no settings
	m.AddPatterns([]byte(text), "")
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
	for _, line := range f.lines {
		lines = append(lines, line.Rule)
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

// widerLine returns the line that excludes name in the wider interpretation, or "". asPattern is set unless git's
// rules match it.
func (f *ignoreFile) widerLine(name string) (_ string, asPattern bool) {
	if line := f.atRoot.MatchDetail(name); line.Ignored {
		return line.Pattern, false
	}
	for i := range slices.Backward(f.lines) {
		switch line := &f.lines[i]; {
		case line.takesBack != nil && matchesOnTheWay(line.takesBack, name):
			return "", false
		case line.covers(name) || line.matchesPartOf(name):
			return line.given, !gitMatcher(line.given).Match(name)
		}
	}
	return "", false
}

// matchesOnTheWay reports whether a line of m matches name or one of its directories.
func matchesOnTheWay(m *gitignore.Matcher, name string) bool {
	for i, c := range name {
		if c == '/' && m.MatchDetail(name[:i+1]).Matched {
			return true
		}
	}
	return m.MatchDetail(name).Matched
}

// matchesPartOf reports whether a line without a directory matches the last part of name, or that of
// one of its directories.
func (l *ignoreLine) matchesPartOf(name string) bool {
	if !isBare(l.given) || strings.HasPrefix(l.given, "*") { // a leading * reaches every directory by itself
		return false
	}
	for part := range strings.SplitAfterSeq(name, "/") {
		if !strings.HasSuffix(l.given, "/") {
			part = strings.TrimSuffix(part, "/")
		}
		if l.covers(part) {
			return true
		}
	}
	return false
}

// beyondGit reports whether nothing but the wider interpretation of a .gitignore excludes name. by is the index of the
// deciding rule, as from [Rules.decide].
func (r Rules) beyondGit(name string, by int) bool {
	if by < 0 || r[by].git == nil {
		return false
	}
	for _, rule := range slices.Backward(r[:by+1]) {
		if rule.covers(name) || (rule.git != nil && rule.git.ignores(name)) {
			return rule.include
		}
	}
	return r.byDefault()
}

// matchedPart returns the highest directory of name that a line matches from the root of the tree, or else name.
func matchedPart(line, name string) string {
	m := gitMatcher(line)
	for i, c := range name {
		if c == '/' && m.Match(name[:i+1]) {
			return name[:i]
		}
	}
	return name
}

// gitRefusal returns the error for a name that the rule's .gitignore excludes only in its wider interpretation.
func (r Rule) gitRefusal(name string) error {
	line, asPattern := r.git.widerLine(name)
	anywhere := line
	if isBare(line) {
		anywhere = "**/" + line
	}
	exclusion := anywhere
	if rule, err := Exclude(exclusion); err != nil || !rule.covers(name) {
		exclusion = exactly(name)
	}
	transfer := fmt.Sprintf("add the include pattern '%s' after the .gitignore, which overrides every line for that path", exactly(matchedPart(line, name)))
	if asPattern {
		transfer = fmt.Sprintf("write the line as '/%s'", anywhere)
	}
	return fmt.Errorf("%w: the line '%s' in %s matches %q, which git does not ignore: to exclude it, add the exclude pattern '%s'; to transfer it, %s",
		engine.ErrInvalid, line, r.file, name, exclusion, transfer)
}

package transfer

import (
	"slices"
	"strings"

	"github.com/git-pkgs/gitignore"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// An ignoreFile is a .gitignore. It excludes what git ignores, and also what its lines match as
// patterns of [Exclude]. Jobs rely on that wider interpretation to keep files from being sent or
// deleted.
type ignoreFile struct {
	text  string
	git   *gitignore.Matcher
	lines []ignoreLine
	check *gitCheck // set during Walk.survey
}

// An ignoreLine is a line in the wider interpretation. Its Rule has no pattern if only git can parse
// the line.
type ignoreLine struct {
	Rule
	takesBack *gitignore.Matcher // nil unless the line begins with !
}

// joinForGit returns one Rule for the lines of a .gitignore, or none if they have no pattern.
func joinForGit(lines Rules) Rules {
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
	if len(f.lines) == 0 {
		return nil
	}
	f.text = text.String()
	f.git = gitMatcher(f.text, "")
	return Rules{{git: f, file: lines[0].file, log: lines[0].log, seen: new(seen)}}
}

func newIgnoreLine(pattern string) ignoreLine {
	line := ignoreLine{Rule: Rule{text: pattern}}
	if strings.HasPrefix(pattern, "!") {
		line.takesBack = gitMatcher(pattern, "")
	} else if rule, err := newRule(pattern, false); err == nil {
		line.Rule = rule
		line.given = pattern
	}
	return line
}

// gitMatcher reads text as the .gitignore of a directory, which is "" for the root of the tree.
func gitMatcher(text, folder string) *gitignore.Matcher {
	m := gitignore.New("") // without a root, it reads no file and no settings
	m.AddPatterns([]byte(text), folder)
	return m
}

// String returns the lines as [Rules.String] does. A journal identifies its run by that text.
func (f *ignoreFile) String() string {
	var lines Rules
	for _, line := range f.lines {
		lines = append(lines, line.Rule)
	}
	return lines.String()
}

// excludes reports whether the named file is excluded. If git would not ignore it, wider is the line
// that excludes it.
func (f *ignoreFile) excludes(name string) (excluded bool, wider *Rule) {
	if f.git.Match(name) {
		return true, f.onlyFromTop(name)
	}
	for i := range slices.Backward(f.lines) {
		switch line := &f.lines[i]; {
		case line.takesBack != nil && matchesOnTheWay(line.takesBack, name):
			return false, nil
		case line.pattern != nil && (line.covers(name) || line.matchesPartOf(name)):
			return true, &line.Rule
		}
	}
	return false, nil
}

// anyName is a name in a directory that only a * matches, as in logs/*.
const anyName = "/\x00any name\x00"

// excludesAllIn is like excludes, but for everything that a directory may hold.
func (f *ignoreFile) excludesAllIn(folder string) (excluded bool, wider *Rule) {
	if f.git.Match(folder + "/") {
		return true, f.onlyFromTop(folder + "/")
	}
	for i := range slices.Backward(f.lines) {
		switch line := &f.lines[i]; {
		case line.takesBack != nil:
			return false, nil
		case line.pattern == nil || !line.coversAllIn(folder):
		case !f.git.Match(folder + anyName):
			return true, &line.Rule
		case f.check != nil && f.check.hasExceptions(folder+anyName): // so the survey must see each name
			return false, nil
		default:
			return true, f.onlyFromTop(folder + anyName)
		}
	}
	return false, nil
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
	if !l.bare || strings.HasPrefix(l.text, "*") { // a leading * reaches every directory by itself
		return false
	}
	for part := range strings.SplitAfterSeq(name, "/") {
		last, isFolder := strings.CutSuffix(part, "/")
		if l.pattern.Match(last) || (isFolder && strings.HasSuffix(l.given, "/") && l.pattern.Match(part)) {
			return true
		}
	}
	return false
}

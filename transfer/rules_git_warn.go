package transfer

import (
	"slices"
	"strings"
)

// warnOfWider reports, once for each line of a .gitignore, a name that the line excludes and git does not.
func (r Rule) warnOfWider(line *Rule, name string) {
	if r.log != nil && !line.seen.deeper.Swap(true) {
		r.warnAlways("a line excludes a name that git does not ignore: include the name after the file, or exclude it if this is meant", name, line.given)
	}
}

// takeAsGit is [Rules.Take] without its warnings, and without the wider interpretation of a .gitignore.
func (r Rules) takeAsGit(name string) bool {
	for _, rule := range slices.Backward(r) {
		if matches, wider := rule.match(name); matches && wider == nil {
			return rule.include
		}
	}
	return r.byDefault()
}

// A gitCheck warns where one transfer treats the names of a tree differently from git. It changes no result. A nil
// gitCheck does nothing, and others are not safe for concurrent use.
type gitCheck struct {
	*gitTree
	rules  Rules // from the first .gitignore on
	spared *spareList
	warned map[string]bool  // the lines that git applies and the rules don't
	wider  map[string]*Rule // the lines that have excluded more than git
}

// maxWarnedLines limits the warnings about lines that only git applies, of which a tree may have any
// number.
const maxWarnedLines = 100

// checkAgainstGit returns the check for the local directory dir, or nil if no .gitignore of the rules
// warns.
func (r Rules) checkAgainstGit(dir string) *gitCheck {
	first := slices.IndexFunc(r, func(rule Rule) bool { return rule.git != nil && rule.log != nil })
	if first < 0 {
		return nil
	}
	return &gitCheck{gitTree: newGitTree(r, dir), rules: r[first:], spared: r.sparedIn(dir), warned: map[string]bool{}, wider: map[string]*Rule{}}
}

// watching returns rules for one walk, which also report what they exclude and git does not ignore in this tree.
func (c *gitCheck) watching(rules Rules) Rules {
	rules = slices.Clone(rules)
	for i, rule := range rules {
		if rule.git != nil {
			rules[i].git = new(*rule.git)
			rules[i].git.check = c
		}
	}
	return rules
}

// onlyFromTop returns the line that matches name, unless git ignores that name in the tree.
func (f *ignoreFile) onlyFromTop(name string) *Rule {
	c := f.check
	if c == nil || c.match(name).Ignored {
		return nil
	}
	line := f.git.MatchDetail(name).Pattern
	if c.wider[line] == nil {
		c.wider[line] = &Rule{given: line, seen: new(seen)}
	}
	return c.wider[line]
}

// warnIfIgnored reports, once for each line, an included name that git ignores, unless a later rule
// explicitly includes it.
func (c *gitCheck) warnIfIgnored(name string) {
	if c == nil {
		return
	}
	if strings.Contains("/"+name+"/", "/.git/") {
		c.warnOfIgnored(c.rules, name, ".git", c.rules[0].file, "the file has no line for .git")
		return
	}
	line := c.match(name)
	if !line.Ignored {
		return
	}
	if d := c.spared.fileOf(name); d != nil { // prefer a line that the user has given
		line = d.git.MatchDetail(d.top + name)
		line.Source = d.rule.file
	}
	if i := slices.IndexFunc(c.rules, func(rule Rule) bool { return rule.file == line.Source }); i >= 0 {
		c.warnOfIgnored(c.rules[i:], name, line.Pattern, line.Source, "lines count from the top of the source")
		return
	}
	c.warnOfIgnored(c.rules, name, line.Pattern, line.Source, "only a .gitignore that is given counts")
}

func (c *gitCheck) warnOfIgnored(later Rules, name, line, file, cause string) {
	if c.warned[line] || len(c.warned) == maxWarnedLines || later.askFor(name) {
		return
	}
	c.warned[line] = true
	Rule{log: c.rules[0].log, file: file}.warnAlways("a name that git ignores is not excluded, since "+cause+
		": exclude the name, or include it after the file if this is meant", name, line)
}

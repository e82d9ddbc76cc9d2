package transfer

import (
	"fmt"
	"strings"

	"github.com/gobwas/glob"
)

// Rules select files of a tree by their names below its root, with slashes. The last rule
// that matches a name decides. A name that no rule matches is included, unless the first
// rule is an Include. The zero Rules include everything.
type Rules []Rule

// A Rule includes or excludes names. The zero Rule excludes nothing.
type Rule struct {
	text    string
	pattern *glob.Pattern
	include bool
}

// Include returns a Rule that includes the names that match pattern, and [Exclude] one that
// excludes them. In a pattern, * matches any text including slashes, ? one character, [a-z]
// one character of a class, {a,b} either alternative, and \ quotes the next character. A
// pattern that ends in a slash matches everything in that folder. A malformed pattern is an
// error, and so is a class with a range and anything else: write {[a-z],[0-9]} for [a-z0-9].
func Include(pattern string) (Rule, error) { return newRule(pattern, true) }

// Exclude is described with [Include].
func Exclude(pattern string) (Rule, error) { return newRule(pattern, false) }

func newRule(pattern string, include bool) (Rule, error) {
	if strings.HasSuffix(pattern, "/") { // as in rsync; no file name ends in a slash
		pattern += "*"
	}
	p, err := glob.Compile(pattern)
	if err != nil {
		if strings.Contains(pattern, "[") {
			err = fmt.Errorf("%w; a class has one range or a list of characters: write {[a-z],[0-9]} for [a-z0-9]", err)
		}
		return Rule{}, fmt.Errorf("not a pattern: %w", err)
	}
	return Rule{pattern, p, include}, nil
}

// String returns the rule as aws-cli and s3fence write it on a command line.
func (r Rule) String() string {
	if r.include {
		return "--include " + r.text
	}
	return "--exclude " + r.text
}

// String returns the rules as [Rule.String] does.
func (r Rules) String() string {
	all := make([]string, len(r))
	for i, rule := range r {
		all[i] = rule.String()
	}
	return strings.Join(all, " ")
}

// Take reports whether the named file is included.
func (r Rules) Take(name string) bool {
	for i := len(r) - 1; i >= 0; i-- {
		if r[i].pattern != nil && r[i].pattern.Match(name) {
			return r[i].include
		}
	}
	return r.byDefault()
}

func (r Rules) byDefault() bool { return len(r) == 0 || !r[0].include }

// Enter reports whether any file in the named folder may be included. If not, the folder need
// not be read.
func (r Rules) Enter(folder string) bool {
	folder += "/"
	for i := len(r) - 1; i >= 0; i-- {
		switch {
		case r[i].include && r[i].mayMatchBelow(folder):
			return true
		case !r[i].include && r[i].matchesAllBelow(folder):
			return false
		}
	}
	return r.byDefault()
}

// matchesAllBelow reports whether the rule certainly matches all names that begin with
// folder, which ends in a slash: a pattern that ends in * and matches folder also matches
// everything after it.
func (r Rule) matchesAllBelow(folder string) bool {
	before, star := strings.CutSuffix(r.text, "*")
	escapes := len(before) - len(strings.TrimRight(before, `\`))
	return star && escapes%2 == 0 && r.pattern.Match(folder)
}

// mayMatchBelow reports whether the rule may match a name that begins with folder,
// judging by its text up to the first special character.
func (r Rule) mayMatchBelow(folder string) bool {
	plain := r.text
	if i := strings.IndexAny(plain, `*?[{\`); i >= 0 {
		plain = plain[:i]
	} else {
		return strings.HasPrefix(plain, folder)
	}
	return strings.HasPrefix(plain, folder) || strings.HasPrefix(folder, plain)
}

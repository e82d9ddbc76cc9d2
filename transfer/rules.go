package transfer

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/gobwas/glob"

	"github.com/s3fence/s3fence/internal/typed"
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
	matched *atomic.Bool
}

// Include returns a Rule that includes the names that match pattern, and [Exclude] one that
// excludes them. In a pattern, * matches any text including slashes, ? one character, [a-z]
// one character of a class, {a,b} either alternative, and \ quotes the next character. A
// pattern that ends in a slash matches everything in that folder. A malformed pattern is an
// error, and so is a class with a range and anything else: write {[a-z],[0-9]} for [a-z0-9]. So
// is a URL, and white space at either end that is not quoted: it would hardly ever match.
func Include(pattern string) (Rule, error) { return newRule(pattern, true) }

// Exclude is described with [Include].
func Exclude(pattern string) (Rule, error) { return newRule(pattern, false) }

func newRule(pattern string, include bool) (Rule, error) {
	if err := canMatch(pattern); err != nil {
		return Rule{}, err
	}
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
	return Rule{pattern, p, include, new(atomic.Bool)}, nil
}

// canMatch refuses the slips that leave a pattern valid and useless.
func canMatch(pattern string) error {
	trimmed := typed.Trim(pattern)
	switch _, after, _ := strings.Cut(pattern, trimmed); {
	case strings.Contains(pattern, "://"):
		return fmt.Errorf("the pattern %q is a URL, and matches no file: give the name below the folder, such as logs/*", pattern)
	case trimmed == pattern, strings.HasPrefix(pattern, trimmed) && endsInQuote(trimmed) && utf8.RuneCountInString(after) == 1:
		return nil
	}
	return fmt.Errorf(`the pattern %+q begins or ends with white space: remove that, or put \ before it if the names have it too`, pattern)
}

// endsInQuote reports whether a character after the pattern would be quoted.
func endsInQuote(pattern string) bool {
	return (len(pattern)-len(strings.TrimRight(pattern, `\`)))%2 == 1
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
	take, decided := r.byDefault(), false
	for _, rule := range slices.Backward(r) {
		if rule.pattern == nil || decided && rule.matched.Load() || !rule.pattern.Match(name) {
			continue
		}
		rule.matched.Store(true)
		if !decided {
			take, decided = rule.include, true
		}
	}
	return take
}

// Unmatched returns the rules that have matched no name and no folder so far. After a transfer
// they are probably mistakes.
func (r Rules) Unmatched() Rules {
	return slices.DeleteFunc(slices.Clone(r), func(rule Rule) bool { return rule.pattern == nil || rule.matched.Load() })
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
			r[i].matched.Store(true)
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
	return star && !endsInQuote(before) && r.pattern.Match(folder)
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

package dirsync

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// Rules select files of a tree by their slash-separated paths relative to its root. The last rule that
// matches a name decides. A name that no rule matches is included, unless the first rule is an Include.
// The zero Rules include everything.
//
// A transfer refuses a near miss with [engine.ErrInvalid], before it writes or deletes anything. That is a file or an
// object which the transfer would treat differently if a pattern had its other likely meaning:
//
//   - An Exclude without a slash, except at its end, would match at a deeper level, as .env does api/.env. Write
//     **/.env for any depth, or /.env for the top level only.
//   - An Exclude that begins with */, or an Include with **/, would match if that stood for no directory.
//   - A pattern matches nothing, but would without the bucket, the prefix or the local directory that it begins with.
//   - An Exclude would match if its brackets or braces were part of the name, as in app/[id]/*.
//   - An Exclude that is not from a file matches nothing, but a piece between its commas would.
//   - A .gitignore ignores the whole source, except for some files; see [Rules.FromFile].
//
// A name that a later rule matches is no near miss. If a pattern can have one, the check takes an extra walk of the local
// directory and, for a download or a mirror that deletes, an extra listing.
//
// A transfer also refuses a * that overrides an earlier rule of the opposite kind, which is the order of rsync.
type Rules []Rule

// A Rule includes or excludes names. The zero Rule excludes nothing.
type Rule struct {
	given    string // the pattern as it was given
	text     string // with a * after a final slash
	choices  []choice
	include  bool
	seen     *seen
	checked  bool         // for the current transfer
	log      *slog.Logger // set by Rules.WithWarnings
	asFolder []choice     // set by Rules.WithWarnings: the choices of an Include, if they covered directories
	file     string       // set by Rules.FromFile
	git      *ignoreFile  // in place of a pattern, for a whole .gitignore
}

// Include returns a Rule that includes the names that match pattern, and [Exclude] one that excludes
// them. In a pattern, * matches any text including slashes, ? one character, [a-z] one character of a
// class, {a,b} either alternative, and \ escapes the next character. In an Exclude, **/ matches zero or
// more directories, and in an Include one or more.
//
// A pattern that matches a directory covers everything in it, and one that ends in a slash matches only
// directories. An Include whose last part has a wildcard, such as *.csv, matches only files.
//
// A leading slash stands for the root of the tree. If no other slash follows, except at the end, the
// pattern matches only top-level names: /*.log does not match app/a.log.
//
// An empty or malformed pattern is an error. So is a character class that combines a range with anything else:
// write {[a-z],[0-9]} instead of [a-z0-9]. A URL, a pattern in quotes, and a pattern with unescaped
// white space at either end are also errors, because they would almost never match. On Windows, so is a
// backslash before *, ? or a character that needs no escape: separate directories with slashes.
func Include(pattern string) (Rule, error) { return typedRule(pattern, true) }

// Exclude returns a Rule that excludes the names that match pattern. See [Include] for the syntax.
func Exclude(pattern string) (Rule, error) {
	rule, err := typedRule(pattern, false)
	rule.given = pattern // even after an error, for Rules.FromFile
	return rule, err
}

// typedRule is newRule for a pattern that was written for this system, unlike the lines of a .gitignore.
func typedRule(pattern string, include bool) (Rule, error) {
	if runtime.GOOS == "windows" {
		if err := checkBackslashes(pattern); err != nil {
			return Rule{}, err
		}
	}
	return newRule(pattern, include)
}

func newRule(pattern string, include bool) (Rule, error) {
	if err := canMatch(pattern); err != nil {
		return Rule{}, err
	}
	return compileRule(pattern, include)
}

func compileRule(pattern string, include bool) (Rule, error) {
	text := pattern
	if strings.HasSuffix(text, "/") {
		text += "*"
	}
	choices, err := compile(pattern, include, !include || !strings.ContainsAny(path.Base(text), "*?"))
	if err != nil {
		if strings.Contains(pattern, "[") {
			err = fmt.Errorf("%w; a class has one range or a list of characters: write {[a-z],[0-9]} for [a-z0-9]", err)
		}
		return Rule{}, fmt.Errorf("not a pattern: %w", err)
	}
	return Rule{given: pattern, text: text, choices: choices, include: include, seen: new(seen)}, nil
}

var inQuotes = regexp.MustCompile(`^["'‘“].*["'’”]$`)

// canMatch refuses common mistakes that leave a pattern valid but unlikely to match anything.
func canMatch(pattern string) error {
	trimmed := usage.Trim(pattern)
	switch _, after, _ := strings.Cut(pattern, trimmed); {
	case pattern == "":
		return errors.New("the pattern is empty: check the variable that it comes from")
	case pattern == "/":
		return errors.New("the pattern / names no file: check the variable that follows the slash, or write * for every file")
	case strings.Contains(pattern, "://"):
		return fmt.Errorf("the pattern %q is a URL, and matches no file: give the name below the source, such as logs/*", pattern)
	case inQuotes.MatchString(pattern):
		return fmt.Errorf(`the pattern %s is in quotes: remove them, or put \ before the first if the names have them too`, pattern)
	case trimmed == pattern, strings.HasPrefix(pattern, trimmed) && endsInQuote(trimmed) && utf8.RuneCountInString(after) == 1:
		return nil
	}
	return fmt.Errorf(`the pattern %+q begins or ends with white space: remove that, or put \ before it if the names have it too`, pattern)
}

var noName = regexp.MustCompile(`^/|//|(^|/)\.\.?(/|$)`)

// checkLocal refuses patterns that no local file's name can match, though a key might. In aws-cli and
// rsync such patterns protect files, which here would be sent or deleted. It then checks the order.
func (r Rules) checkLocal() error {
	for _, rule := range r {
		text := strings.TrimPrefix(rule.text, "/")
		if noName.MatchString(text) || filepath.IsAbs(text) || (runtime.GOOS == "windows" && notOnWindows.MatchString(text)) {
			return fmt.Errorf("%w: the pattern %q matches no file: give the name below the source, such as logs/*", engine.ErrInvalid, rule.text)
		}
	}
	return r.checkOrder()
}

// checkOrder refuses a * that leaves an earlier rule of the opposite kind without effect. In rsync and rclone, where
// the first match wins, that order is the usual one. Another * only sets the default, so it may be overridden.
func (r Rules) checkOrder() error {
	for i, rule := range r {
		if rule.file != "" || !rule.matchesAll() {
			continue
		}
		for _, earlier := range slices.Backward(r[:i]) {
			if earlier.include == rule.include || earlier.seen == nil || earlier.matchesAll() {
				continue
			}
			overridden := fmt.Sprintf("the %s pattern '%s'", earlier.verb(), earlier.given)
			if earlier.file != "" {
				overridden = "every line of " + earlier.file
			}
			fix := "reverse the order of the patterns"
			if slices.ContainsFunc(r, func(other Rule) bool { return other.include && other.given == "*/" }) { // rsync needs it
				fix += ", and remove '*/', which includes everything in every directory"
			}
			return fmt.Errorf("%w: the %s pattern '%s' overrides %s, because the last matching pattern wins: %s",
				engine.ErrInvalid, rule.verb(), rule.given, overridden, fix)
		}
	}
	return nil
}

// matchesAll reports whether the pattern is a * or another spelling of it, such as **.
func (r Rule) matchesAll() bool { return onlyStars(r.given) && r.covers("a") && r.covers("a/b/c") }

// endsInQuote reports whether a character after the pattern would be escaped.
func endsInQuote(pattern string) bool {
	return (len(pattern)-len(strings.TrimRight(pattern, `\`)))%2 == 1
}

// String returns the rule as aws-cli and s3fence write it on a command line.
func (r Rule) String() string {
	switch {
	case r.git != nil:
		return r.git.String()
	case r.text == "":
		return ""
	}
	return "--" + r.verb() + " " + r.text
}

func (r Rule) verb() string {
	if r.include {
		return "include"
	}
	return "exclude"
}

// String returns the rules as [Rule.String] does.
func (r Rules) String() string {
	var all []string
	for _, rule := range r {
		if text := rule.String(); text != "" {
			all = append(all, text)
		}
	}
	return strings.Join(all, " ")
}

// Take reports whether the named file is included. It does not look for near misses.
func (r Rules) Take(name string) bool {
	take, _ := r.decide(name)
	return take
}

// decide is Take, and also returns the index of the deciding rule, or -1.
func (r Rules) decide(name string) (take bool, by int) {
	take = r.byDefault()
	by = -1
	for i, rule := range slices.Backward(r) {
		if rule.seen == nil || (by >= 0 && rule.seen.heeded.Load()) || !rule.match(name) {
			continue
		}
		if by < 0 {
			take = rule.include
			by = i
		}
		rule.seen.note(take == rule.include)
	}
	if !take {
		r[by+1:].warnOfFolder(name)
	}
	return take, by
}

// match reports whether the rule applies to the named file.
func (r Rule) match(name string) bool {
	if r.git != nil {
		return r.git.ignores(name)
	}
	return r.covers(name)
}

// covers reports whether the rule has a pattern that matches name, or that covers one of its directories.
func (r Rule) covers(name string) bool {
	return slices.ContainsFunc(r.choices, func(c choice) bool { return c.match(name) })
}

// Unmatched returns the rules that have matched no name and no directory so far. After a transfer they
// are probably mistakes.
func (r Rules) Unmatched() Rules {
	return slices.DeleteFunc(slices.Clone(r), func(rule Rule) bool { return rule.choices == nil || rule.seen.matched.Load() })
}

func (r Rules) byDefault() bool { return len(r) == 0 || !r[0].include }

// Enter reports whether any file in the named directory may be included. If not, the directory need not
// be read.
func (r Rules) Enter(folder string) bool {
	for _, rule := range slices.Backward(r) {
		if rule.include && rule.mayMatchBelow(folder+"/") {
			return true
		}
		if rule.excludesAllIn(folder) {
			rule.seen.note(true)
			return false
		}
	}
	return r.byDefault()
}

// excludesAllIn reports whether the rule certainly excludes everything in folder.
func (r Rule) excludesAllIn(folder string) bool {
	if r.git != nil {
		return r.git.ignoresAllIn(folder)
	}
	return !r.include && (r.covers(folder) || r.matchesAllBelow(folder+"/"))
}

// matchesAllBelow reports whether the rule certainly matches all names that begin with
// folder, which ends in a slash: a pattern that ends in * and matches folder also matches
// everything after it.
func (r Rule) matchesAllBelow(folder string) bool {
	before, star := strings.CutSuffix(r.text, "*")
	return star && !endsInQuote(before) && r.covers(folder)
}

// mayMatchBelow reports whether the rule may match a name that begins with folder,
// judging by its text up to the first special character.
func (r Rule) mayMatchBelow(folder string) bool {
	plain := r.plain()
	if plainStart(r.text) == r.text {
		plain += "/"
	}
	return scopename.Overlap(plain, folder)
}

// plain returns the text that every name which the rule matches begins with.
func (r Rule) plain() string { return plainStart(strings.TrimPrefix(r.text, "/")) }

// plainStart returns a pattern up to its first special character.
func plainStart(pattern string) string {
	if i := strings.IndexAny(pattern, `*?[{\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

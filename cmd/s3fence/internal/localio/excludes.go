package localio

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
)

// foreign is the syntax of other tools' files. As a pattern, such a line would match nothing.
var foreign = []struct {
	line *regexp.Regexp
	cure string
}{
	{regexp.MustCompile(`^(!|\+\s|(--)?include[\s=])`), "every line excludes, and only a file named .gitignore can have exceptions"},
	{regexp.MustCompile(`^([-PH]\s|(--)?(exclude|protect)[\s=]|(syntax|glob|re):)`), "a line is only a pattern, so remove what comes before that"},
	{regexp.MustCompile(`^["'‘“]`), "a line is a pattern without quotes"},
	{regexp.MustCompile(`\s#`), "a comment needs a line of its own"},
}

// ReadExcludes returns the rules for a file's lines, except empty ones and those that begin with #. name is the file's.
func ReadExcludes(r io.Reader, name string) (rules dirsync.Rules, err error) {
	ofGit := fspath.IsGitignore(name)
	text, err := dirsync.ReadPatterns(r, name)
	switch {
	case err != nil:
		return nil, err
	case usage.Trim(text) == "" && !ofGit:
		return nil, fmt.Errorf("%s is empty: check what writes it, or add a # comment if it is meant to have no patterns", name)
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	for i, line := range strings.Split(lines, "\n") {
		pattern := usage.Pattern(line)
		if !utf8.ValidString(pattern) || strings.ContainsRune(pattern, 0) {
			return nil, fmt.Errorf("%s, line %d: it is not UTF-8: save the file as UTF-8", name, i+1)
		}
		if pattern == "" || ofGit {
			continue
		}
		rule, err := parseExclude(pattern)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", name, i+1, err)
		}
		rules = append(rules, rule)
	}
	if ofGit {
		rules = gitLines(text)
	}
	return rules.FromFile(name), nil
}

// gitLines returns the lines of a .gitignore as they are, for [dirsync.Rules.FromFile].
func gitLines(text string) (rules dirsync.Rules) {
	for line := range strings.SplitSeq(text, "\n") {
		rule, _ := dirsync.Exclude(line) // git rejects no line
		rules = append(rules, rule)
	}
	return rules
}

func parseExclude(pattern string) (dirsync.Rule, error) {
	for _, f := range foreign {
		if f.line.MatchString(pattern) {
			return dirsync.Rule{}, fmt.Errorf(`%s is the syntax of another tool: %s; in a name, \ quotes the next character`, pattern, f.cure)
		}
	}
	return dirsync.Exclude(pattern)
}

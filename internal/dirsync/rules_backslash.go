package dirsync

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// checkBackslashes refuses a pattern in which a user of Windows has separated directories with
// backslashes. They would be read as escapes, so the pattern would protect nothing.
func checkBackslashes(pattern string) error {
	chars := []rune(pattern)
	for i := 0; i < len(chars); i++ {
		if chars[i] != '\\' {
			continue
		}
		if i+1 < len(chars) && needsEscape(string(chars[:i]), chars[i+1]) && !alternatives.MatchString(string(chars[i+1:])) {
			i++
			continue
		}
		chars[i] = '/'
	}
	if string(chars) == string([]rune(pattern)) {
		return nil
	}
	meant := strings.TrimPrefix(strings.TrimPrefix(string(chars), "./"), "/")
	if strings.Contains(meant, `\`) { // in a\[b]\c, the first may be a separator too
		meant = `app/\[id\]/* for the directory app\[id]`
	}
	return fmt.Errorf(`in the pattern %s, \ escapes the next character: separate directories with /, as in %s`, pattern, meant)
}

// alternatives matches text that begins like {a,b}, so a backslash before it is not meant as an escape.
var alternatives = regexp.MustCompile(`^\{[^\\{}]*,[^\\{}]*\}`)

// notOnWindows matches a pattern that needs a backslash or a double quote outside a class, which no file name on
// Windows has. Those come from doubled separators, and from cmd.exe's reading of "logs\".
var notOnWindows = regexp.MustCompile(`^(\\[^\\"]|\[[^\]]*\]|[^\\\[])*(\\\\|\\?")`)

// needsEscape reports whether c has a special meaning after the given text, in a pattern or in a file
// of patterns. It is false for * and ?, which no file name on Windows contains.
func needsEscape(before string, c rune) bool {
	inside := func(left, right string) bool {
		return strings.LastIndex(before, left) > strings.LastIndex(before, right)
	}
	switch c {
	case '\\', '[', ']', '{', '}', '"', '\'', '‘', '’', '“', '”':
		return true
	case ',':
		return strings.Count(before, "{") > strings.Count(before, "}")
	case '!', '-':
		return before == "" || inside("[", "]")
	case '+':
		return before == ""
	case '#':
		return before == "" || strings.HasSuffix(before, " ")
	}
	return usage.Trim(string(c)) == ""
}

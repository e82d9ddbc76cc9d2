package dirsync

import (
	"regexp"
	"strings"
)

// escapedOrClass matches an escaped character or a class, in a line of a .gitignore.
var escapedOrClass = regexp.MustCompile(`\\.|\[[!^]?\]?(\[:\w+:\]|\\.|[^\]\\])*\]`)

// withPlainSlashes respells the lines of a .gitignore so that every slash separates two parts of a name, as package
// gitignore assumes. Git also accepts a\/b and [^/]*.key, and what it ignores by such a line must not be uploaded.
func withPlainSlashes(text string) string {
	var plain strings.Builder
	for line := range strings.Lines(text) {
		pattern := strings.TrimPrefix(line, "!")
		respelled := escapedOrClass.ReplaceAllStringFunc(pattern, func(s string) string {
			if s == `\/` {
				return "/"
			}
			return strings.ReplaceAll(s, "/", "\xff") // a class never matches a slash, and no key has this byte
		})
		plain.WriteString(strings.TrimSuffix(line, pattern))
		if strings.Count(respelled, "/") < strings.Count(pattern, "/") && pattern[0] != '/' && pattern[0] != '#' {
			plain.WriteString("/") // even a slash in a class ties the line to the file's directory
		}
		plain.WriteString(respelled)
	}
	return plain.String()
}

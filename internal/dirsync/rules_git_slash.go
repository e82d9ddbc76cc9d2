package dirsync

import (
	"regexp"
	"strings"
)

// inClass is the expression for one character in a class, other than a leading "]".
const inClass = `(\\.|[^\]\\])`

var (
	// escapedOrClass matches an escaped character or a class, in a line of a .gitignore.
	escapedOrClass = regexp.MustCompile(`\\.|\[[!^]?(\](-` + inClass + `)?)?(\[:\w+:\]|` + inClass + `(-` + inClass + `)?)*\]`)
	// classItem matches the opening of a class, a named class, a range or a character. It captures the ends of a range.
	classItem = regexp.MustCompile(`^\[[!^]?|\[:\w+:\]|(\\.|[^\\])-` + inClass + `|\\?.`)
)

// withPlainSlashes respells the lines of a .gitignore so that every slash separates two parts of a name, as package
// gitignore assumes. Git also accepts a\/b and [^/]*.key, and what it ignores by such a line must not be uploaded.
func withPlainSlashes(text string) string {
	var plain strings.Builder
	for line := range strings.Lines(text) {
		pattern := strings.TrimPrefix(line, "!")
		respelled := escapedOrClass.ReplaceAllStringFunc(pattern, func(s string) string {
			switch {
			case s == `\/`:
				return "/"
			case s[0] == '[':
				return withoutSlashes(s)
			}
			return s
		})
		plain.WriteString(strings.TrimSuffix(line, pattern))
		if strings.Count(respelled, "/") < strings.Count(pattern, "/") && pattern[0] != '/' && pattern[0] != '#' {
			plain.WriteString("/") // even a slash in a class ties the line to the file's directory
		}
		plain.WriteString(respelled)
	}
	return plain.String()
}

// withoutSlashes respells a class without slashes, which it never matches.
func withoutSlashes(class string) string {
	var plain strings.Builder
	for _, item := range classItem.FindAllStringSubmatch(class, -1) {
		if item[1] == "" {
			plain.WriteString(item[0])
			continue
		}
		first := `\` + strings.TrimPrefix(item[1], `\`)
		last := `\` + strings.TrimPrefix(item[2], `\`)
		// For git, even a reversed range matches its first character. The neighbours of a slash are "." and "0".
		plain.WriteString(first + strings.ReplaceAll(first, "/", "0") + "-" + strings.ReplaceAll(last, "/", "."))
	}
	return strings.ReplaceAll(plain.String(), "/", "\xff") // no key has this byte
}

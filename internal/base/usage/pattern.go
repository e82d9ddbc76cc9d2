package usage

import "strings"

// Pattern returns the pattern on a line of an exclude file, or "" if the line is empty or a comment.
func Pattern(line string) string {
	pattern := Trim(line)
	switch {
	case strings.HasPrefix(pattern, "#"):
		return ""
	case strings.HasSuffix(pattern, `\`) && strings.Contains(line, pattern+" "):
		return pattern + " " // the space is quoted
	}
	return pattern
}

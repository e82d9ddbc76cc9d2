// Package console manages a command's standard streams: its results, its warnings and its progress.
package console

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// OneLine joins the lines of a message, so that a log has one line per message.
func OneLine(s string) string {
	lines := strings.FieldsFunc(strings.ReplaceAll(s, "\r\n", "\n"), func(r rune) bool { return r == '\n' })
	return strings.Join(lines, "; ")
}

// Printable escapes control sequences and invisible characters: keys may
// contain anything.
func Printable(s string) string {
	if !strings.ContainsFunc(s, Unprintable) && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case Unprintable(r):
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		default:
			b.WriteRune(r)
		}
		s = s[n:]
	}
	return b.String()
}

// Unprintable reports whether r is a control character or invisible.
func Unprintable(r rune) bool { return !strconv.IsPrint(r) }

package hint

import (
	"fmt"
	"regexp"
	"runtime"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/s3fence/s3fence/internal/s3text"
)

// quoted returns arg as one word of an interactive bash or zsh. syntax.Quote is for scripts,
// where ! and ^ mean nothing. On Windows, the word is for cmd.exe, which can't take control characters.
func quoted(arg string) string {
	if runtime.GOOS == "windows" && !strings.ContainsFunc(arg, func(r rune) bool { return !strconv.IsGraphic(r) }) {
		return s3text.CmdWord(arg)
	}
	q, err := syntax.Quote(arg, syntax.LangBash)
	switch {
	case err != nil: // a NUL, which no argument can have
		return strconv.Quote(arg)
	case strings.HasPrefix(q, "$'"): // history expansion takes \' for the end of the quotes
		return strings.ReplaceAll(escapes.ReplaceAllStringFunc(q, asBytes), "!", `\041`)
	case strings.ContainsAny(arg, "!^"):
		return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
	}
	return q
}

// escapes matches the escapes in a $'...' word.
var escapes = regexp.MustCompile(`\\(u[0-9a-f]{4}|U[0-9a-f]{8}|.)`)

// asBytes rewrites a Unicode escape, which macOS's bash 3.2 lacks, as the octal escapes of its UTF-8.
func asBytes(escape string) string {
	code, err := strconv.ParseInt(escape[2:], 16, 32)
	if err != nil {
		return escape
	}
	var octal strings.Builder
	for _, b := range []byte(string(rune(code))) {
		fmt.Fprintf(&octal, `\%03o`, b)
	}
	return octal.String()
}

// Word quotes an argument as hints do.
func Word(arg string) string { return quoted(arg) }

package s3text

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"unicode/utf8"
)

// ShellWord returns arg as one argument for an interactive bash or zsh, in quotes if it needs them. On Windows,
// the word is for cmd.exe, unless it has control characters, which that shell can't take.
func ShellWord(arg string) string {
	switch {
	case runtime.GOOS == "windows" && only(arg, strconv.IsGraphic):
		return CmdWord(arg)
	case !only(arg, strconv.IsPrint):
		return escapedWord(arg)
	case arg == "", arg[0] == '=', strings.ContainsAny(arg, " !\"#$&'()*<>;?[\\]^`{|}~"):
		return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
	}
	return arg
}

// only reports whether text is valid UTF-8, and all of its characters satisfy is.
func only(text string, is func(rune) bool) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !is(r) })
}

// escapedWord returns arg in the form $'...'. It uses octal escapes, because macOS's bash 3.2 has none for
// Unicode. It also escapes "!", because history expansion takes \' for the end of the quotes.
func escapedWord(arg string) string {
	short := map[string]string{"\n": `\n`, "\r": `\r`, "\t": `\t`, `'`: `\'`, `\`: `\\`}
	var b strings.Builder
	for char := range strings.SplitSeq(arg, "") {
		switch {
		case short[char] != "":
			b.WriteString(short[char])
		case char != "!" && only(char, strconv.IsPrint):
			b.WriteString(char)
		default:
			for _, c := range []byte(char) {
				fmt.Fprintf(&b, `\%03o`, c)
			}
		}
	}
	return "$'" + b.String() + "'"
}

// CmdWord quotes an argument for cmd.exe, if it needs that. PowerShell reads the result in the same way,
// unless the argument has a double quote, a dollar sign, a backtick or several percent signs.
func CmdWord(arg string) string {
	if arg == "" {
		return `""`
	}
	if !strings.ContainsAny(arg, " \t!\"#$%&'()*,;<>?@^`{|}") {
		return arg
	}
	special := `"` // these keep their meaning between quotes, so they are escaped outside of them
	if strings.Count(arg, "%") > 1 {
		special += "%"
	}
	var b strings.Builder
	for {
		i := strings.IndexAny(arg, special)
		if i < 0 {
			return b.String() + doubleQuoted(arg)
		}
		b.WriteString(doubleQuoted(arg[:i]))
		if arg[i] == '"' {
			b.WriteString(`\`) // for the program, which splits its own command line
		}
		b.WriteString("^" + arg[i:i+1])
		arg = arg[i+1:]
	}
}

// doubleQuoted doubles any backslashes at the end of text, which would otherwise escape the closing quote.
func doubleQuoted(text string) string {
	if text == "" {
		return ""
	}
	return `"` + text + text[len(strings.TrimRight(text, `\`)):] + `"`
}

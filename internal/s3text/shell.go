package s3text

import (
	"runtime"
	"strings"
)

// ShellWord quotes a URL for this system's shell, if it needs that.
func ShellWord(url string) string {
	if runtime.GOOS == "windows" {
		return CmdWord(url)
	}
	if !strings.ContainsAny(url, " !\"#$&'()*<>;?[\\]^`{|}") {
		return url
	}
	return "'" + strings.ReplaceAll(url, "'", `'\''`) + "'"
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

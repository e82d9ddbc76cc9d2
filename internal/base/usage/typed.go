package usage

import (
	"errors"
	"io"
	"math"
	"regexp"
	"strings"
	"time"
	"unicode"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Trim removes what an editor or a paste leaves around a value: white space, a carriage return,
// a byte order mark, a zero-width space.
func Trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}

// Assigned returns the value of a variable as a shell or a .env file has it: after NAME=, with or without
// export before that, and in quotes or not. Comments and other lines are left out. Unless exactly
// one line sets the variable, the whole text is the value, which is trimmed and unquoted too.
func Assigned(s, name string) string {
	s = comment.ReplaceAllString(Trim(s), "")
	var values []string
	for line := range strings.Lines(s) {
		left, value, ok := strings.Cut(Trim(line), "=")
		if ok && Trim(strings.TrimPrefix(left, "export ")) == name {
			values = append(values, value)
		}
	}
	if len(values) == 1 {
		s = values[0]
	}
	s = Trim(s)
	if n := len(s); n >= 2 && s[0] == s[n-1] && (s[0] == '"' || s[0] == '\'') {
		s = Trim(s[1 : n-1])
	}
	return s
}

var comment = regexp.MustCompile(`(?m)(^|[ \t])#.*`)

// Text returns r without its byte order mark. If the mark says UTF-16, as Windows PowerShell
// writes it, the text is converted to UTF-8. Any other bytes are unchanged.
func Text(r io.Reader) io.Reader { return transform.NewReader(r, utf.BOMOverride(transform.Nop)) }

var (
	term  = regexp.MustCompile(`^([0-9.]+) *([a-z]+) *`)
	units = map[string]time.Duration{
		"ms": time.Millisecond,
		"s":  time.Second, "sec": time.Second, "second": time.Second,
		"m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
		"d": 24 * time.Hour, "day": 24 * time.Hour,
		"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
	errDuration = errors.New("it is not a duration such as 30s, 5min, 2h or 7d")
)

// ParseDuration parses what [time.ParseDuration] does, and also days of 24 hours, weeks, and units
// in words: 7d, 5min, "1 day 12 hours". A number other than 0 needs a unit.
func ParseDuration(s string) (time.Duration, error) {
	s = Trim(s)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	var sum time.Duration
	for {
		m := term.FindStringSubmatch(s)
		if m == nil {
			return 0, errDuration
		}
		unit, ok := units[m[2]]
		if !ok && len(m[2]) > 2 {
			unit, ok = units[strings.TrimSuffix(m[2], "s")]
		}
		n, err := time.ParseDuration(m[1] + "s")
		if !ok || err != nil {
			return 0, errDuration
		}
		d := math.Round(n.Seconds() * float64(unit))
		if d >= float64(math.MaxInt64-sum) {
			return 0, errors.New("it is longer than 290 years")
		}
		sum += time.Duration(d)
		s = s[len(m[0]):]
		if s == "" {
			return sum, nil
		}
	}
}

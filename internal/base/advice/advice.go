package advice

import (
	"errors"
	"strings"
)

// ResendPayload is the fix for a failed event that was resent inside the record in which Lambda had stored it.
const ResendPayload = "to resend a record from an on-failure destination, send only its requestPayload, which is the original event"

// A Fix is a suggestion in the terms of each language. It is either the innermost part of an error, after a colon,
// or the value of a log attribute. It prints as its text for Go.
type Fix struct{ Go, Python string }

// Plain returns a fix that is the same in both languages.
func Plain(text string) Fix { return Fix{text, text} }

// Join concatenates the parts of a fix.
func Join(parts ...Fix) (f Fix) {
	for _, part := range parts {
		f.Go += part.Go
		f.Python += part.Python
	}
	return f
}

func (f Fix) Error() string { return f.Go }

// Cut returns the message of err without its fix, and the fix, which is zero if err has none.
func Cut(err error) (cause string, f Fix) {
	f, _ = errors.AsType[Fix](err)
	return strings.TrimSuffix(err.Error(), ": "+f.Go), f
}

package console

import (
	"context"
	"errors"
	"strings"
)

// ErrorText returns the message of err, with a plainer word if its final cause is the end of a context.
func ErrorText(err error) string {
	text := err.Error()
	for cause, word := range map[error]string{context.Canceled: "canceled", context.DeadlineExceeded: "timed out"} {
		if before, ok := strings.CutSuffix(text, cause.Error()); ok && errors.Is(err, cause) {
			return before + word
		}
	}
	return text
}

package sdkerr

import (
	"errors"
	"strings"
)

// WithAdvice appends a general fix to the message of err. A caller that knows a more exact fix removes the
// general one with [WithoutAdvice].
func WithAdvice(err error, advice string) error { return &advised{err, "; " + advice} }

type advised struct {
	err    error
	suffix string
}

func (a *advised) Error() string { return a.err.Error() + a.suffix }
func (a *advised) Unwrap() error { return a.err }

// WithoutAdvice removes the text of [WithAdvice] from the message of err.
func WithoutAdvice(err error) error {
	if a, ok := errors.AsType[*advised](err); ok {
		return Worded(strings.ReplaceAll(err.Error(), a.suffix, ""), err)
	}
	return err
}

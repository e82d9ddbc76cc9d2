package sdkerr

import (
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/engine"
)

// WithCure appends a general fix to the message of err. A caller that knows a more exact fix removes the
// general one with [WithoutCure].
func WithCure(err error, cure string) error { return &errorWithCure{err, "; " + cure} }

type errorWithCure struct {
	err    error
	suffix string
}

func (e *errorWithCure) Error() string { return e.err.Error() + e.suffix }
func (e *errorWithCure) Unwrap() error { return e.err }

// fixesForGo are the endings of messages that only a Go program can follow.
var fixesForGo = strings.NewReplacer(": "+sentinel.ErrSetWait.Error(), "", sentinel.SetAdopt, "", sentinel.CreateCounter, "")

// WithoutCure removes the text of [WithCure], or a fix for Go programs, from the message of err.
func WithoutCure(err error) error {
	if a, ok := errors.AsType[*errorWithCure](err); ok {
		return Worded(strings.ReplaceAll(err.Error(), a.suffix, ""), err)
	}
	if errors.Is(err, sentinel.ErrSetWait) || errors.Is(err, engine.ErrUnfenced) || errors.Is(err, sentinel.ErrNoCounter) {
		return Worded(fixesForGo.Replace(err.Error()), err)
	}
	return err
}

// Package lostscope lets a cancelled call report that its Owner has lost the scope.
//
// A call must not report just any cause of its context. Under errgroup, the cause is the error of another call,
// and may be about another object. So an Owner marks its cause.
package lostscope

import (
	"context"
	"errors"
)

// Mark returns why as the cause of an Owner's context.
func Mark(why error) error { return mark{why} }

type mark struct{ error }

func (m mark) Unwrap() error { return m.error }

// Explain returns err. If err is the error of ctx, and ctx has ended with a cause from [Mark], the result also
// matches and names that cause.
func Explain(ctx context.Context, err error) error {
	if err == nil || !errors.Is(err, ctx.Err()) || errors.As(err, new(explained)) {
		return err
	}
	if why, ok := errors.AsType[mark](context.Cause(ctx)); ok {
		return explained{err, why}
	}
	return err
}

// An explained error does not wrap the cause, which may contain the refusal of another request.
type explained struct {
	err error
	why mark
}

func (e explained) Error() string { return e.err.Error() + ": " + e.why.Error() }

func (e explained) Unwrap() error { return e.err }

// Is matches the cause.
func (e explained) Is(target error) bool { return errors.Is(e.why, target) }

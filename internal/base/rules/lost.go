package rules

import (
	"context"
	"errors"
)

// MarkLoss returns why as the cause of an Owner's context, so that a cancelled call can report that the Owner has
// lost its scope. A call must not report just any cause of its context. Under errgroup, the cause is the error of
// another call, and may be about another object.
func MarkLoss(why error) error { return mark{why} }

type mark struct{ error }

func (m mark) Unwrap() error { return m.error }

// ExplainLoss returns err. If err is the error of ctx, and ctx has ended with a cause from [MarkLoss], the result also
// matches and names that cause.
func ExplainLoss(ctx context.Context, err error) error {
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

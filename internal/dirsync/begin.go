package dirsync

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// A Counter returns the number that a scope's counter issued last, without taking one.
// The issuers of this module implement it.
type Counter interface {
	Peek(ctx context.Context, scope string) (id engine.IssuerID, last int64, err error)
}

// BeginOptions describe how a run with a journal begins.
type BeginOptions struct {
	// File keeps the journal. Required.
	File *state.File
	// Run identifies this run.
	Run state.Run
	// Token, if set, is the token to use: an unfinished run continues if it has this token,
	// even if a newer one has been issued since.
	Token engine.Token
	// Scope is the scope of the token to write with, if Token is not set. An unfinished run continues if
	// it has this scope and its token is the newest one that Counter issued.
	Scope string
	// Counter opens the counter. It is required without Token, but called only if there is an
	// unfinished run.
	Counter func(context.Context) (Counter, error)
	// Take obtains the token for a run that starts from the beginning. It must return Token if that is
	// set.
	Take func(context.Context) (engine.Token, error)
	// DryRun reads the journal, but does not start one.
	DryRun bool
}

// Begin continues the unfinished run in b.File, or starts a new one. It returns the token to write
// with, and the run's journal. In a dry run that starts over, the journal is nil. why is the reason
// that an unfinished run was not continued, and is otherwise "".
//
// An unfinished run continues only with its original token. Unless Token is set, that token must also
// still be the scope's newest: otherwise another owner may have written since, and every later attempt
// would be refused. A run that starts over rewrites all files, because that other owner could still
// overwrite any key that keeps an older number.
//
// Errors are those of [state.File.Resume], of the counter, and of Take. If the journal holds a
// different unfinished run of the same scope, Begin fails only if that run could still be continued.
func Begin(ctx context.Context, b BeginOptions) (tok engine.Token, j *state.Journal, why string, err error) {
	if b.File == nil || b.Take == nil || (b.Counter == nil && b.Token.IsZero()) {
		return tok, nil, "", fmt.Errorf("%w: a run needs File, Take, and either Token or Counter", engine.ErrInvalid)
	}
	other := new(state.OtherRunError)
	switch j, err = b.File.Resume(b.Run); {
	case errors.Is(err, state.ErrNoRun):
	case errors.As(err, &other) && other.Token.Scope() == b.scope():
		// If its token is not the newest, that run could not continue anyway.
		cause := err
		if why, err = b.whyRestart(ctx, other.Token); err == nil && why == "" {
			err = cause
		}
		if err != nil {
			return tok, nil, "", err
		}
		why = abandoned(other.Token, why)
	case err != nil:
		return tok, nil, "", err
	default:
		why, err = b.whyRestart(ctx, j.Token())
		if why == "" && err == nil {
			return j.Token(), j, "", nil
		}
		was := j.Token()
		if err = errors.Join(err, j.Close()); err != nil {
			return tok, nil, "", err
		}
		why = abandoned(was, why)
	}
	tok, err = b.Take(ctx)
	if err != nil || b.DryRun {
		return tok, nil, why, err
	}
	j, err = b.File.Begin(b.Run, tok)
	return tok, j, why, err
}

func abandoned(tok engine.Token, why string) string {
	return fmt.Sprintf("the unfinished run with token %s of scope %s %s", tok.Label(), tok.Scope(), why)
}

// scope returns the scope of the token to write with.
func (b BeginOptions) scope() string {
	if !b.Token.IsZero() {
		return b.Token.Scope()
	}
	return b.Scope
}

// whyRestart returns why a run with tok can't continue, "" if it can.
func (b BeginOptions) whyRestart(ctx context.Context, tok engine.Token) (why string, err error) {
	switch {
	case !b.Token.IsZero() && b.Token != tok:
		return "had another token", nil
	case !b.Token.IsZero():
		return "", nil
	case b.Scope != tok.Scope():
		return "belonged to another scope", nil
	}
	c, err := b.Counter(ctx)
	if err != nil {
		return "", err
	}
	switch id, last, err := c.Peek(ctx, b.Scope); {
	case errors.Is(err, engine.ErrIssuerRefuses): // taking a token will report the problem, if there is one
		return "had its token from a counter that is gone", nil
	case err != nil:
		return "", fmt.Errorf("find out whether the unfinished run's token %d is still the newest: %w", tok.Number(), err)
	case id != tok.Issuer():
		return "had its token from another counter, " + tok.Issuer().String(), nil
	case last > tok.Number():
		return fmt.Sprintf("has been overtaken: token %d was taken since", last), nil
	}
	return "", nil
}

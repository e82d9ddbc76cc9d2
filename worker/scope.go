package worker

// This file opens a worker's scope, and takes its tokens.

import (
	"context"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// hasURL reports whether the worker's scope was given as a URL.
func (w *Worker) hasURL() bool { return strings.Contains(w.scope, "://") }

func withSlash(url string) string { return strings.TrimSuffix(url, "/") + "/" }

// open returns the worker's scope. Only the first call normally sends requests.
func (w *Worker) open(ctx context.Context) (*engine.SharedScope, error) {
	if scope := private.Field(w).Scope; scope != nil {
		return scope.Open(ctx)
	}
	if w.iss == nil {
		return nil, fmt.Errorf("%w: the worker has no issuer: pass one to worker.New, or use s3fence.NewWorker", guard.ErrInvalid)
	}
	return w.g.OpenShared(ctx, w.iss, w.scope)
}

// takeToken opens the scope, and returns the token that issue takes there.
func (w *Worker) takeToken(ctx context.Context, issue func(*engine.SharedScope) (guard.Token, error)) (tok guard.Token, err error) {
	s, err := w.open(ctx)
	switch around := private.Field(w).AroundIssue; {
	case err != nil:
	case around != nil:
		tok, err = around(ctx, func() (guard.Token, error) { return issue(s) })
	default:
		tok, err = issue(s)
	}
	return tok, w.showURL(err)
}

// issue takes a new token.
func (w *Worker) issue(ctx context.Context) (guard.Token, error) {
	return w.takeToken(ctx, func(s *engine.SharedScope) (guard.Token, error) { return s.Issue(ctx) })
}

// showURL replaces the internal name of a URL scope in the text of err.
func (w *Worker) showURL(err error) error {
	if err == nil || !w.hasURL() {
		return err
	}
	if text := scopename.Show(err.Error(), w.scope); text != err.Error() {
		return &rewordedError{text, err}
	}
	return err
}

// A rewordedError has another text than the error that it wraps.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }

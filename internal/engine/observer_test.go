package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/observed"
)

type traced struct{}

// observer also passes on which operation a request belongs to.
type observer struct{ observed.Observer }

func (o *observer) Begin(ctx context.Context, op engine.Operation) (context.Context, func(engine.Completion)) {
	ctx, ended := o.Observer.Begin(ctx, op)
	return context.WithValue(ctx, traced{}, op.Op), ended
}

// numbers is an issuer that counts its requests.
type numbers struct {
	*engine.MemTable
	ctx context.Context // of the last request
}

func (n *numbers) Issue(ctx context.Context, scope string) (engine.Token, error) {
	engine.CountRequest(ctx)
	engine.CountRequest(ctx)
	n.ctx = ctx
	return n.MemTable.Issue(ctx, scope)
}

func (n *numbers) IssueFor(ctx context.Context, scope, _ string) (engine.Token, error) {
	return n.Issue(ctx, scope)
}

func observing(s engine.Store, o *observer) *engine.Guard {
	return sharing(s, engine.Options{
		Observer: o, Backoff: func(int) time.Duration { return 0 }, MaxAttempts: 2,
	})
}

func TestObserver(t *testing.T) {
	m, o := mems3.New(), &observer{}
	iss := &numbers{MemTable: scopeOf(m).table}
	iss.Counter.Number = 6
	g := observing(m, o)
	_, err := g.Issue(t.Context(), iss, testScope)
	if err != nil {
		t.Fatal(err)
	}
	if iss.ctx.Value(traced{}) != engine.OpIssue {
		t.Error("the issuer did not get the observer's context")
	}
	o.Want(t, "issue nightly/report : issued, token 7, 2 requests")
	mustPut(t, g, 7, "k", "x", nil)
	mustPut(t, g, 7, "k", "y", &engine.PutOptions{Sequence: 2})
	mustDelete(t, g, 7, "k", &engine.DeleteOptions{Sequence: 3})
	o.Want(t,
		"put nightly/report s3://mem/k: created, token 7, 2 requests",
		"put nightly/report s3://mem/k: replaced, token 7, 2 requests",
		"delete nightly/report s3://mem/k: deleted, token 7, 2 requests")

	// A late writer is an outcome; what can't be done is a failure.
	_, err = observing(m, o).Put(t.Context(), token(t, 5), "k", engine.Bytes(nil), kms)
	wantRefusal(t, err, engine.ErrStale)
	m.Before = func(string, string) error { return fmt.Errorf("%w: so it says", engine.ErrDenied) }
	if _, err := g.Put(t.Context(), token(t, 9), "other", engine.Bytes(nil), nil); !errors.Is(err, engine.ErrDenied) {
		t.Fatal(err)
	}
	m.Before = nil
	_, err = g.Put(t.Context(), engine.Token{}, "other", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrMissingToken)
	o.Want(t,
		"put nightly/report s3://mem/k: refused stale, token 5, 1 requests, held 7.3",
		"put nightly/report s3://mem/other: failed access-denied, token 9, 1 requests",
		"put  s3://mem/other: refused missing-token, token 0, 0 requests")

	// Dry runs are not observed.
	if _, err := g.Put(t.Context(), token(t, 9), "other", engine.Bytes(nil), &engine.PutOptions{DryRun: true}); err != nil {
		t.Fatal(err)
	}
	o.Want(t)

	iss.Refusal = errLost
	shared, err := g.OpenShared(t.Context(), iss, testScope)
	if err == nil {
		_, _, err = shared.IssueFor(t.Context(), "event")
	}
	if !errors.Is(err, errLost) {
		t.Fatal(err)
	}
	iss.Refusal, iss.Counter.Issuer = nil, otherID
	wantRefusal(t, errorOf(g.Issue(t.Context(), iss, testScope)), engine.ErrIssuerMismatch)
	o.Want(t,
		"issue nightly/report : failed failed, token 0, 2 requests",
		"issue nightly/report : refused issuer-mismatch, token 0, 2 requests")
}

func TestOperationsAreLogged(t *testing.T) {
	var log strings.Builder
	m := mems3.New()
	g := sharing(m, engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	mustPut(t, g, 7, "k", "x", nil)
	if log.Len() != 0 {
		t.Errorf("at info level: %s", &log)
	}
	_, err := g.Put(t.Context(), token(t, 5), "k", engine.Bytes(nil), kms)
	wantRefusal(t, err, engine.ErrStale)
	for _, want := range []string{"level=INFO", "msg=put", "outcome=refused", "reason=stale", "token=5", "url=s3://mem/k", "requests=1"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %s in %s", want, &log)
		}
	}
}

// Each reason has a word, which is its text.
func TestExplain(t *testing.T) {
	for _, tt := range []struct {
		err     error
		word    string
		refused bool
	}{
		{&engine.Refusal{Reason: engine.ErrStale, Err: engine.ErrPreconditionFailed}, "stale", true},
		{&engine.Refusal{Reason: engine.ErrOutcomeUnknown, Err: engine.ErrDenied}, "outcome-unknown", false},
		{fmt.Errorf("put: %w", engine.ErrDenied), "access-denied", false},
		{fmt.Errorf("%w (before that: %w)", context.Canceled, engine.ErrConflict), "interrupted", false},
		{errLost, engine.Unexplained, false},
	} {
		if word, refused := engine.Explain(tt.err); word != tt.word || refused != tt.refused {
			t.Errorf("%v: %s %v, want %s %v", tt.err, word, refused, tt.word, tt.refused)
		}
	}
}

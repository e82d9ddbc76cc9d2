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
	last int64
	ctx  context.Context // of the last request
	err  error
}

func (n *numbers) Issue(ctx context.Context, scope string) (engine.Token, error) {
	engine.CountRequest(ctx)
	engine.CountRequest(ctx)
	n.last++
	n.ctx = ctx
	if n.err != nil {
		return engine.Token{}, n.err
	}
	return engine.NewToken(testIssuer, scope, n.last)
}

func (n *numbers) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return n.Issue(ctx, claim.Scope)
}

func (n *numbers) IssueFor(ctx context.Context, scope, _ string) (engine.Token, error) {
	return n.Issue(ctx, scope)
}

func observing(s engine.Store, o *observer) *engine.Guard {
	return engine.New(s, &engine.Options{
		Observer: o, RootStore: mems3.New(), Backoff: func(int) time.Duration { return 0 }, MaxAttempts: 2,
	})
}

func TestObserver(t *testing.T) {
	m, o, iss := mems3.New(), &observer{}, &numbers{last: 6}
	g := observing(m, o)
	s, err := g.OpenSession(t.Context(), iss, testScope, nil)
	if err != nil {
		t.Fatal(err)
	}
	if iss.ctx.Value(traced{}) != engine.OpIssue {
		t.Error("the issuer did not get the observer's context")
	}
	o.Want(t,
		"issue nightly/report : issued, token 7, 2 requests",
		"claim nightly/report s3://mem/.s3fence/scopes/nightly/report.json: claimed, token 7, 2 requests")

	if _, err := s.Put(t.Context(), "k", engine.Bytes([]byte("x")), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Put(t.Context(), "k", engine.Bytes([]byte("y")), &engine.PutOptions{SSE: "aws:kms"}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Delete(t.Context(), "k", nil); err != nil {
		t.Fatal(err)
	}
	o.Want(t,
		"put nightly/report s3://mem/k: created, token 7, 2 requests",
		"put nightly/report s3://mem/k: replaced, token 7, 2 requests",
		"delete nightly/report s3://mem/k: deleted, token 7, 1 requests")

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

	// A rolled-back counter is refused because it is below the scope fence.
	iss.last = 2
	_, err = g.Issue(t.Context(), iss, testScope)
	wantRefusal(t, err, engine.ErrIssuerRefuses)
	iss.err = errLost
	if _, err := g.IssueFor(t.Context(), iss, testScope, "event"); !errors.Is(err, errLost) {
		t.Fatal(err)
	}
	o.Want(t,
		"issue nightly/report : refused issuer-refuses, token 0, 2 requests, held 7",
		"issue nightly/report : failed failed, token 0, 2 requests")
}

func TestOperationsAreLogged(t *testing.T) {
	var log strings.Builder
	m := mems3.New()
	g := engine.New(m, &engine.Options{RootStore: mems3.New(), Logger: slog.New(slog.NewTextHandler(&log, nil))})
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

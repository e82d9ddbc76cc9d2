package engine_test

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An operationLog is an Observer that keeps all that it is told.
type operationLog struct {
	begun []engine.Operation
	ended []engine.Completion
}

func (l *operationLog) Begin(ctx context.Context, op engine.Operation) (context.Context, func(engine.Completion)) {
	l.begun = append(l.begun, op)
	return ctx, func(c engine.Completion) { l.ended = append(l.ended, c) }
}

// The result of a claim names the fence and the token. An observer is told the same, except of a dry run.
func TestExclusiveClaimIsReported(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		const url = "s3://mem/.s3fence/scopes/job.json"
		for _, tt := range []struct {
			number        int64
			outcome, told engine.Outcome
			err           error
		}{{2, engine.Claimed, engine.Claimed, nil}, {2, engine.AlreadyApplied, engine.AlreadyApplied, nil}, {1, "", engine.Refused, engine.ErrStale}} {
			log, tok := &operationLog{}, e.token(tt.number)
			g := e.guard(&engine.Options{Observer: log})
			want := engine.Result{Key: jobFenceKey, URL: url, Outcome: tt.outcome,
				Record: engine.Record{Issuer: jobIssuerID, Scope: "job", Number: tt.number, Sequence: 1, State: engine.Live}}
			for _, dryRun := range []bool{true, false} {
				if res, err := g.Claim(e.Context(), tok, &engine.ClaimOptions{DryRun: dryRun}); res != want || !errors.Is(err, tt.err) {
					t.Errorf("got %+v, %v, want %+v", res, err, want)
				}
			}
			if !reflect.DeepEqual(log.begun, []engine.Operation{{Op: engine.OpClaim, Scope: "job", URL: url, Token: tok}}) ||
				len(log.ended) != 1 || log.ended[0].Outcome != tt.told || log.ended[0].Result != want || !errors.Is(log.ended[0].Err, tt.err) {
				t.Errorf("token %d: the observer was told %+v", tt.number, log)
			}
		}
		_, err := e.guard(&engine.Options{Root: "elsewhere"}).Claim(e.Context(), e.token(3), nil)
		e.is(err, engine.ErrScopeMismatch)
	})
}

// A shared scope has no owner, so whatever needs one is refused before it sends a request to the bucket.
func TestSharedScopeHasNoOwner(t *testing.T) {
	m := mems3.New()
	m.Overwrite("k", "x", nil)
	m.Before = func(op, key string) error { t.Errorf("%s %s", op, key); return nil }
	g, ctx, tok := newGuard(m), t.Context(), token(t, 5)
	for name, err := range map[string]error{
		"claim":  errorOf(g.Claim(ctx, tok, nil)),
		"resume": errorOf(g.ResumeSession(ctx, tok, nil)),
		"open":   errorOf(g.OpenSession(ctx, scopeOf(m).table, testScope, nil)),
		"adopt":  errorOf(g.Adopt(ctx, tok, "k", nil)),
		"parts":  errorOf(g.NewParts(ctx, tok, "k", nil)),
	} {
		if engine.ReasonOf(err) != engine.ErrScopeMismatch || !errors.Is(err, engine.ErrForWorkers) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := g.Claimed(ctx, "no scope"); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("an invalid scope: %v", err)
	}
}

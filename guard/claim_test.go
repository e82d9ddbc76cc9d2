package guard_test

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An operationLog is an Observer that keeps all that it is told.
type operationLog struct {
	begun []guard.Operation
	ended []guard.Completion
}

func (l *operationLog) Begin(ctx context.Context, op guard.Operation) (context.Context, func(guard.Completion)) {
	l.begun = append(l.begun, op)
	return ctx, func(c guard.Completion) { l.ended = append(l.ended, c) }
}

// The result of a claim names the fence and the token. An observer is told the same, except of a dry run.
func TestExclusiveClaimIsReported(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		const url = "s3://mem/.s3fence/scopes/job.json"
		for _, tt := range []struct {
			number        int64
			outcome, told guard.Outcome
			err           error
		}{{2, guard.Claimed, guard.Claimed, nil}, {2, guard.AlreadyApplied, guard.AlreadyApplied, nil}, {1, "", guard.Refused, guard.ErrStale}} {
			log, tok := &operationLog{}, e.token(tt.number)
			g := e.guard(&guard.Options{Observer: log})
			want := guard.Result{Key: jobFenceKey, URL: url, Outcome: tt.outcome,
				Record: guard.Record{Issuer: jobIssuerID, Scope: "job", Number: tt.number, Sequence: 1, State: guard.Live}}
			for _, dryRun := range []bool{true, false} {
				if res, err := g.Claim(e.Context(), tok, &guard.ClaimOptions{DryRun: dryRun}); res != want || !errors.Is(err, tt.err) {
					t.Errorf("got %+v, %v, want %+v", res, err, want)
				}
			}
			if !reflect.DeepEqual(log.begun, []guard.Operation{{Op: guard.OpClaim, Scope: "job", URL: url, Token: tok}}) ||
				len(log.ended) != 1 || log.ended[0].Outcome != tt.told || log.ended[0].Result != want || !errors.Is(log.ended[0].Err, tt.err) {
				t.Errorf("token %d: the observer was told %+v", tt.number, log)
			}
		}
		_, err := e.guard(&guard.Options{Root: "elsewhere"}).Claim(e.Context(), e.token(3), nil)
		e.is(err, guard.ErrScopeMismatch)
	})
}

func TestSharedClaimOptions(t *testing.T) {
	m := mems3.New()
	g := guard.New(m, nil)
	for _, want := range []guard.Outcome{guard.Claimed, guard.AlreadyApplied} {
		if res, err := g.Claim(t.Context(), token(t, 5), &guard.ClaimOptions{WriteID: testWriteID}); err != nil || res.Outcome != want {
			t.Errorf("with one write id: got %q, %v, want %q", res.Outcome, err, want)
		}
	}
	if got := m.Newest(guard.ScopeFenceKey("", testScope)).ContentType; got != "application/json" {
		t.Errorf("the fence has the type %q", got)
	}

	g = guard.New(m, nil)
	if _, err := g.Claim(t.Context(), token(t, 9), &guard.ClaimOptions{DryRun: true}); err != nil {
		t.Fatal(err)
	}
	mustPut(t, g, 5, "k", "a dry run deposes nobody", nil)
	if _, err := g.Claimed(t.Context(), "no scope"); !errors.Is(err, guard.ErrInvalid) {
		t.Errorf("an invalid scope: %v", err)
	}
}

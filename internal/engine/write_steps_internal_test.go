package engine

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// The limit begins a little before the observation, because the clocks of the store's nodes differ.
func TestTimeLimitOfAnObservation(t *testing.T) {
	got := observation{date: permitDate(10)}.timeLimit(rules.StandardBounds())
	if want := (Limit{From: permitDate(5), For: 35 * time.Second}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Naming the scope's own counter as the one to adopt from does not hide an adoption that was applied.
func TestRepeatedAdoptionFromItsOwnCounter(t *testing.T) {
	r := Record{Issuer: IssuerID{1}, Scope: "s", Number: 5, Sequence: 1, WriteID: WriteID{9}, State: Live}
	v := decide(proposal{record: r, intent: intentAdopt, from: r.Issuer}, observation{exists: true, etag: "e", record: r.String()})
	if v.action != alreadyApplied {
		t.Errorf("got %+v", v)
	}
}

func TestRealEncryptionIsNotReportedAsSimulated(t *testing.T) {
	w := write{res: new(Result)}
	if w.done(verdict{action: create}, PutResult{SSE: "aws:kms"}); w.res.SSESimulated {
		t.Errorf("got %+v", *w.res)
	}
}

func TestInterruptedDryRunHasNoOutcome(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w := begun(unaskedStore{}, nil)
	w.sender, w.opts.DryRun = &bodilessSender{}, true
	if _, err := w.attempt(ctx, verdict{action: replace}, observation{}); !errors.Is(err, context.Canceled) || w.res.Outcome != "" {
		t.Errorf("got %q, %v", w.res.Outcome, err)
	}
}

// In an exclusive scope, the context could no longer cancel the request.
func TestWriteThatIsInterruptedWhileItPreparesSendsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w := begun(unaskedStore{}, nil)
	w.sender = &bodilessSender{do: func(context.Context, *write, Condition) (PutResult, error) {
		t.Error("the request was sent")
		return PutResult{}, nil
	}}
	if _, _, err := w.send(ctx, verdict{action: replace}, observation{}); !errors.Is(err, context.Canceled) || !errors.Is(err, ErrNotSent) {
		t.Errorf("got %v", err)
	}
}

// A GET finds another object than the HEAD before it. The first time that is a race, and afterwards a failure of the store.
func TestObjectChangesWhileARepeatIsCompared(t *testing.T) {
	for name, tt := range map[string]struct {
		changes       int
		timeout, took time.Duration
		want          error
	}{
		"once":              {1, time.Hour, 0, nil},
		"twice":             {2, time.Hour, time.Second, nil},
		"every time":        {100, time.Hour, 2 * time.Second, ErrStoreUnsafe},
		"until its timeout": {100, time.Millisecond, time.Millisecond, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &comparedStore{}
			w := begun(s, &Options{MaxAttempts: 3, Backoff: func(int) time.Duration { return time.Second }})
			w.body, w.mayBeRetry, w.spec.comparesBytes = Bytes([]byte("x")), true, true
			s.object = Object{ETag: "e", Size: 1, Date: permitDate(0), Metadata: map[string]string{RecordKey: w.res.Record.String()}}
			s.get = func() (Object, error) {
				if tt.changes--; tt.changes >= 0 {
					return Object{}, ErrPreconditionFailed
				}
				return s.object, nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			seen, err := w.observeWithHead(ctx)
			if took := time.Since(permitDate(0)); !errors.Is(err, tt.want) || took != tt.took || seen.differs || !seen.date.Equal(permitDate(0)) {
				t.Errorf("%s: got %+v and %v after %s", name, seen, err, took)
			}
			if r := refusalOf(err); r != nil && !strings.Contains(r.Detail, "HEAD and GET disagree") {
				t.Errorf("%s: got %v", name, r)
			}
		})
	}
}

// A write that has queued may be refused before it sends. It must not keep other writes, or the scope, waiting.
func TestRefusedWriteGivesEverythingBack(t *testing.T) {
	s := &stepScript{}
	w := scriptedWrite(s)
	if _, err := w.slot.acquire(t.Context(), w.body.Size()); err != nil {
		t.Fatal(err)
	}
	if err := w.run(t.Context()); !errors.Is(err, ErrExists) || strings.Join(s.steps, " ") != "leave" || w.g.sendLimiter.sending != 0 {
		t.Errorf("got %v after %v, with %d bytes in flight", err, s.steps, w.g.sendLimiter.sending)
	}
}

// A permit is taken just before the request, so a slow attempt does not explain why its limit was rejected.
func TestSlowLinkIsBlamedOnlyForALimitFromTheObservation(t *testing.T) {
	for _, v := range []verdict{{action: replace, permitted: true}, {action: replace, timeLimit: Limit{For: time.Second}}} {
		synctest.Test(t, func(t *testing.T) {
			w := scriptedWrite(&stepScript{answer: func() error { time.Sleep(40 * time.Second); return ErrExpired }})
			w.g.options.MaxAttempts = 1
			_, err := w.attempt(t.Context(), v, observation{})
			if !errors.Is(err, ErrStoreUnsafe) || strings.Contains(err.Error(), "too slow") == v.permitted {
				t.Errorf("%+v: got %v", v, err)
			}
		})
	}
}

// The object is from another counter of the same scope, so a copy replaces it as a put does.
func TestCopyComparesOnlyWithItsOwnRecord(t *testing.T) {
	held := Record{Issuer: IssuerID{2}, Scope: "s", Number: 9, Sequence: 1, State: Live}
	w := begunInScope(&comparedStore{object: Object{ETag: "e", Metadata: map[string]string{RecordKey: held.String()}}})
	w.mayBeRetry = true
	w.spec.provenOther = func(context.Context, *call, Object) (bool, error) { return true, nil }
	if seen, err := w.observeWithHead(t.Context()); err != nil || seen.differs || !seen.orphan {
		t.Errorf("got %+v, %v", seen, err)
	}
}

package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func withoutBackoff(int) time.Duration { return 0 }

// A refused token learns whether its repeated write was applied, but only from the object itself,
// and only if a newer owner is the reason.
func TestRefusedTokenRepeatsAWrite(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, repeat := e.guard(nil), engine.PutOptions{WriteID: testWriteID}
		remove := func(n int64, key string) (engine.Result, error) {
			return e.guard(nil).Delete(e.Context(), e.token(n), key, &engine.DeleteOptions{WriteID: testWriteID})
		}
		_, err := e.putAs(g, 1, "out/k", repeat)
		e.is(err, nil)
		e.claimEnds(g, 2, false, engine.Claimed)

		if res, err := remove(1, "out/gone"); !errors.Is(err, engine.ErrStale) || res.Requests != 0 {
			t.Errorf("a delete that may never have been made: %+v, %v", res, err)
		}
		if res, err := e.putAs(g, 1, "out/k", engine.PutOptions{}); !errors.Is(err, engine.ErrStale) || res.Requests != 0 {
			t.Errorf("a new write: %+v, %v", res, err)
		}
		_, err = remove(2, "outside/gone")
		e.is(err, engine.ErrScopeMismatch)
		e.store.Before = always("head", engine.ErrDenied)
		_, err = e.putAs(g, 1, "out/k", repeat)
		e.is(err, engine.ErrStale)
	})
}

// A PUT of 6 MiB could stay in the store for too long, so it is refused where parts are not safe.
func TestExclusiveLargeBodyNeverGoesInOnePut(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.profiled(engine.Profile{Pass: true, LimitedWrites: true, Limits: []string{"multipart-create"}})
		_, err := g.Put(e.Context(), e.token(1), "out/k", engine.ReaderAt(nothing{}, 6*mib), &engine.PutOptions{DryRun: true})
		e.is(err, engine.ErrStoreUnsafe)
	})
}

// A write that gets no permit has sent nothing, and says so. A refusal about the fence names the fence.
func TestWriteWithoutAPermit(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.claimEnds(g, 1, false, engine.Claimed)
		ctx, cancel := context.WithCancel(e.Context())
		e.store.Before = func(op, _ string) error {
			if op == "put" {
				cancel()
				return errNoAnswer
			}
			return nil
		}
		_, err := g.Put(ctx, e.token(1), "out/k", engine.Bytes(nil), nil)
		if !errors.Is(err, context.Canceled) || errors.Is(err, engine.ErrOutcomeUnknown) {
			t.Errorf("interrupted: %v", err)
		}
		e.store.Before = nil
		e.store.Remove(jobFenceKey)
		_, err = e.putAs(g, 1, "out/k", engine.PutOptions{})
		if r := wantRefusal(t, err, engine.ErrFenceLost); r.Key != jobFenceKey || errors.Is(err, engine.ErrNotSent) {
			t.Errorf("without a fence: %v", err)
		}
		time.Sleep(time.Minute) // the Guard stops looking for its fence
	})
}

func TestWriteThatIsTooEarlyNamesItsKey(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.crash(1, "a")
		_, err := e.putAs(e.guard(&engine.Options{NoWait: true}), 2, "out/k", engine.PutOptions{})
		if r := wantRefusal(t, err, engine.ErrLeaseHeld); r.Key != "out/k" || r.URL != "s3://mem/out/k" {
			t.Errorf("%#v", r)
		}
	})
}

// A write under a permit does not wait for the reading that looks for a newer owner.
func TestSlowFenceDelaysNoWrite(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, answer := e.guard(nil), make(chan struct{})
		defer close(answer)
		e.store.Before = func(op, _ string) error {
			if op == "get" && e.store.Body("out/a") == "x" {
				<-answer
			}
			return nil
		}
		e.putEnds(g, 1, "out/a", nil)
		time.Sleep(1500 * time.Millisecond)
		e.takes(0, 0, func() { e.putEnds(g, 1, "out/b", nil) })
	})
}

// A committing request is cancelled after a minute, or after 16 if it completes more than 256 parts.
func TestExclusiveRequestIsGivenUp(t *testing.T) {
	for parts, timeout := range map[int]time.Duration{256: time.Minute, 257: 16 * time.Minute} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			g := engine.New(&laggard{Store: e.store, key: "out/k", delay: time.Hour}, &engine.Options{MaxAttempts: 1})
			p, sent := e.begunParts(g, "out/k", parts)
			e.takes(timeout, timeout, func() {
				_, err := p.Complete(e.Context(), sent, nil)
				if e.is(err, engine.ErrOutcomeUnknown); !strings.Contains(err.Error(), "no response within "+timeout.String()) {
					t.Error(err)
				}
			})
		})
	}
}

// An answer counts however late it is, and a broken connection is not called a timeout.
func TestExclusiveRequestEndsByItself(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(&engine.Options{MaxAttempts: 1})
		e.putEnds(g, 1, "out/k", nil)
		e.is(g.Change(e.Context(), e.token(1), "out/k", func(ctx context.Context, _ engine.Limit) error { <-ctx.Done(); return nil }, nil), nil)
		err := g.Change(e.Context(), e.token(1), "out/k", func(context.Context, engine.Limit) error { return errLost }, nil)
		if e.is(err, engine.ErrOutcomeUnknown); strings.Contains(err.Error(), "within") {
			t.Error(err)
		}
	})
}

// If the store refuses a request's time limit, the next attempt takes a new permit.
func TestRefusedTimeLimitRenewsThePermit(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(&engine.Options{Backoff: withoutBackoff})
		e.putEnds(g, 1, "out/k", nil)
		for answer, swaps := range map[error]int64{engine.ErrExpired: 1, engine.ErrNotYetValid: 1, engine.ErrConflict: 0} {
			first := once("change", 1, answer)
			e.asksFence(swaps, func() {
				e.is(g.Change(e.Context(), e.token(1), "out/k", func(context.Context, engine.Limit) error { return first("change", "") }, nil), nil)
			})
		}
	})
}

// The date of a write's answer corrects the estimate of the store's clock, so the permit is renewed in time.
func TestAnswerToAWriteSetsTheClock(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.putEnds(g, 1, "out/k", nil)
		e.store.Now = func() time.Time { return time.Now().Add(25 * time.Second) }
		for swaps := range int64(2) {
			e.asksFence(swaps, func() {
				key := fmt.Sprint("out/", swaps)
				res, err := e.putAs(g, 1, key, engine.PutOptions{ExpectAbsent: true})
				if err != nil || `"`+res.ETag+`"` != e.store.Newest(key).ETag {
					t.Errorf("%+v, %v", res, err)
				}
			})
		}
	})
}

// An unknown outcome is settled when the write's own lost request is dead, whatever else is lost or follows.
func TestUnknownOutcomeIsSettledByItsOwnRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, begun := e.guard(&engine.Options{Backoff: func(int) time.Duration { return 200 * time.Second }}), time.Now()
		p, parts := e.begunParts(g, "out/long", 257)
		lostPut := once("put", 1, errNoAnswer)
		e.store.After = always("complete", errNoAnswer)
		e.store.Before = func(op, key string) error {
			if op != "put" || key != "out/k" {
				return nil
			}
			if err := lostPut(op, key); err != nil {
				return err
			}
			return engine.ErrDenied
		}
		ctx, cancel := context.WithTimeout(e.Context(), time.Second)
		defer cancel()
		_, err := p.Complete(ctx, parts, nil)
		e.is(err, engine.ErrOutcomeUnknown)
		_, err = e.putAs(g, 1, "out/k", engine.PutOptions{})
		if r := wantRefusal(t, err, engine.ErrOutcomeUnknown); r.SettledFrom.Sub(begun) != 165*time.Second {
			t.Errorf("settled from %s, begun at %s", r.SettledFrom, begun)
		}
	})
}

// An object above the fence stops its token. Once the fence has a newer number, that token is
// stale, and the newer one may write.
func TestObjectAboveTheFence(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.copied("out/k", 50, 3)
		e.claimEnds(g, 1, false, engine.Claimed)
		count := e.store.Before
		e.store.Before = always("get", engine.ErrDenied)
		e.putEnds(g, 1, "out/k", engine.ErrDenied)
		e.store.Before = count

		res, err := e.putAs(g, 1, "out/k", engine.PutOptions{})
		held, _ := engine.ParseRecord(e.store.Newest("out/k").Metadata[engine.RecordKey])
		e.refusesAs(err, engine.Refusal{
			Reason: engine.ErrFenceLost, Key: "out/k", URL: "s3://mem/out/k", Offered: res.Record, Held: &held,
			Cures: []engine.Cure{{Kind: engine.CureRebuildFence, Scope: "job", URL: "s3://mem/" + jobFenceKey, Issuer: jobIssuerID, Fence: engine.Fence{Number: 50, Sequence: 3}}},
		})

		e.claimEnds(e.guard(nil), 60, false, engine.Claimed)
		_, err = g.ExclusiveScope(e.Context(), "", "job")
		e.is(err, nil)
		e.asksFence(0, func() { e.putEnds(g, 1, "out/k", engine.ErrStale) })
		e.putEnds(g, 60, "out/k", nil)
	})
}

// In a numbered scope, a rebuild is advised only if the object's number did own the scope. Above
// the number of a copied object, the scope would refuse its next owners.
func TestObjectAboveANumberedFence(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.as("ci")
		_, err := g.MakeNumbered(e.Context(), "site", "s3://mem/www/")
		e.is(err, nil)
		first, _, err := g.ClaimNumber(e.Context(), "site", engine.Number{Run: 1, Attempt: 1}, nil)
		e.is(err, nil)
		obj, text := e.plain(siteFence)
		second, _, err := g.ClaimNumber(e.Context(), "site", engine.Number{Run: 2, Attempt: 1}, nil)
		e.is(err, nil)
		e.overwrite(siteFence, text, obj.Metadata)
		for number, cures := range map[int64]int{second.Number(): 1, second.Number() + 1: 0} {
			held := engine.Record{Issuer: first.Issuer(), Scope: "site", Number: number, Sequence: 1, State: engine.Live}
			e.overwrite("www/k", "", map[string]string{engine.RecordKey: held.String()})
			_, err = e.guard(nil).Put(e.Context(), first, "www/k", engine.Bytes(nil), nil)
			if r := wantRefusal(t, err, engine.ErrFenceLost); len(r.Cures) != cures {
				t.Errorf("%v: the cures are %v", err, r.Cures)
			}
		}
	})
}

// A body that is still being sent is broken off for a newer owner, who then need not wait for it.
func TestDeposedOwnerBreaksOffASmallBody(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ended := make(chan error)
		go func() {
			_, err := engine.New(trickle{e.store}, nil).Put(e.Context(), e.token(1), "out/k", engine.Bytes(make([]byte, 500_000)), nil)
			ended <- err
		}()
		time.Sleep(550 * time.Millisecond)
		e.takes(0, 2*time.Second, func() { e.claimEnds(e.guard(nil), 2, false, engine.Claimed) })
		e.is(<-ended, engine.ErrStale)
		e.holds("out/k", "absent")
	})
}

// A delete reports its delete marker, and leaves none where there was nothing to delete.
func TestExclusiveDeleteInAVersionedBucket(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.Versioning = engine.VersioningOn
		e.overwrite("out/k", "old", nil)
		g := e.guard(nil)
		for _, requests := range []int{2, 1} {
			res, err := g.Delete(e.Context(), e.token(1), "out/k", &engine.DeleteOptions{Absent: true})
			if err != nil || res.Requests != requests || (res.VersionID != "") != (requests == 2) {
				t.Errorf("got %+v, %v, want %d requests", res, err, requests)
			}
		}
	})
}

// A deleteSpy keeps the last DELETE.
type deleteSpy struct {
	engine.Store
	sent engine.DeleteRequest
}

func (s *deleteSpy) DeleteWithin(_ context.Context, _ string, req engine.DeleteRequest) (engine.PutResult, error) {
	s.sent = req
	return engine.PutResult{}, nil
}

func TestDeleteHasAConditionOnlyWhereItIsHonoured(t *testing.T) {
	for _, honoured := range []bool{false, true} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.overwrite("out/k", "old", nil)
			spy := &deleteSpy{Store: e.store}
			g := engine.New(spy, &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
				return engine.Profile{Pass: true, LimitedWrites: true, ConditionalDelete: honoured}, nil
			}})
			want := ""
			if honoured {
				want = e.store.Newest("out/k").ETag
			}
			if _, err := g.Delete(e.Context(), e.token(1), "out/k", nil); err != nil || spy.sent.ETag != want {
				t.Errorf("sent If-Match %q, want %q: %v", spy.sent.ETag, want, err)
			}
		})
	}
}

// A stale token's repeated write counts as applied only once its bytes have been compared. A lost
// fence is reported even then.
func TestRepeatedWriteOfAStaleTokenIsCompared(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		repeat := engine.PutOptions{WriteID: testWriteID}
		g := e.guard(nil)
		first, err := e.putAs(g, 1, "out/k", repeat)
		e.is(err, nil)
		e.claimEnds(g, 2, false, engine.Claimed)

		res, err := e.putAs(g, 1, "out/k", repeat)
		e.is(err, nil)
		e.deeplyEqual([]any{res.Outcome, res.ETag}, []any{engine.AlreadyApplied, first.ETag})
		e.deeplyEqual(res.Requests, 2) // for the record, and for the checksum

		_, err = g.Put(e.Context(), e.token(1), "out/k", engine.ReaderAt(nothing{}, 1), &repeat)
		e.is(err, engine.ErrStale)

		e.store.Remove(jobFenceKey)
		_, err = e.putAs(e.guard(nil), 1, "out/k", repeat)
		e.is(err, engine.ErrFenceLost)
	})
}

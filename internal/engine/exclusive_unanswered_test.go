package engine_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// afterLostDelete returns a session whose delete of out/k is still on its way, and its Guard.
func (e *exclusiveFixture) afterLostDelete(o engine.Options) (*engine.Guard, *engine.Session) {
	e.overwrite("out/k", "old", nil)
	o.MaxAttempts = 1
	g := engine.New(&delayer{Store: e.store, key: "out/k"}, &o)
	s := e.session(g, 1)
	e.is(e.delete(s, "out/k"), engine.ErrOutcomeUnknown)
	return g, s
}

// The wait for an owner's own lost request is announced once, and looks at the fence only now and then.
func TestWaitForALostRequestIsAnnounced(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var told []engine.Waiting
		_, s := e.afterLostDelete(engine.Options{Waiting: func(w engine.Waiting) { told = append(told, w) }})
		time.Sleep(10 * time.Second) // the idle permit is released
		const left = 156 * time.Second
		until := time.Now().Add(left)
		e.asksFence(7, func() { // every 30 seconds, at the end, and for a new permit
			e.takes(left, left, func() { e.is(e.put(s, "out/k", "new"), nil) })
		})
		if len(told) != 1 || told[0].Key != "out/k" || told[0].URL != "s3://mem/out/k" || told[0].For != left || !told[0].Until.Equal(until) || told[0].Why == "" {
			t.Errorf("told %+v", told)
		}
	})
}

func TestWaitForALostRequestEndsWithTheFence(t *testing.T) {
	for want, meanwhile := range map[error]func(*exclusiveFixture){
		engine.ErrFenceLost: func(e *exclusiveFixture) { e.store.Remove(jobFenceKey) },
		engine.ErrStale: func(e *exclusiveFixture) {
			_, _ = e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
		},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			_, s := e.afterLostDelete(engine.Options{})
			time.AfterFunc(10*time.Second, func() { meanwhile(e) })
			e.takes(10*time.Second, 40*time.Second, func() { e.is(e.put(s, "out/k", "new"), want) })
		})
	}
}

// A lost request can't undo a refusal or a dry run, or anything once a HEAD shows that it is dead.
func TestWhatNeedNotWaitForALostRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, _ := e.afterLostDelete(engine.Options{NoWait: true})
		e.putEnds(g, 1, "out/k", engine.ErrLeaseHeld)
		_, err := e.putAs(g, 1, "out/k", engine.PutOptions{CreateOnly: true})
		e.is(err, engine.ErrExists)
		_, err = e.putAs(g, 1, "out/k", engine.PutOptions{DryRun: true})
		e.is(err, nil)
		time.Sleep(166 * time.Second)
		e.putEnds(g, 1, "out/k", nil)
	})
}

// A write does not wait for its own lost attempt, although that has the ETag which it brings back.
func TestRetryOfTheSameBytesDoesNotWait(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.overwrite("out/k", "x", nil)
		e.putEnds(engine.New(&delayer{Store: e.store, key: "out/k"}, &engine.Options{NoWait: true}), 1, "out/k", nil)
	})
}

// Writes that run at the same time have no order, so neither waits for the other's request.
func TestConcurrentRequestIsNotWaitedFor(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := engine.New(&laggard{Store: e.store, key: "out/k", delay: time.Second}, &engine.Options{NoWait: true})
		ended := make(chan error)
		go func() {
			_, err := e.putAs(g, 1, "out/k", engine.PutOptions{})
			ended <- err
		}()
		synctest.Wait()
		_, err := g.Delete(e.Context(), e.token(1), "out/k", &engine.DeleteOptions{Sequence: 2})
		e.is(<-ended, nil)
		e.is(err, nil)
	})
}

var errSlowDown = errors.Join(engine.ErrThrottled, engine.ErrAnswered)

// slowDownOnce has the store apply the next write of key, and then answer with SlowDown.
func (e *exclusiveFixture) slowDownOnce(key string) {
	e.store.After = func(_, written string) error {
		if written != key {
			return nil
		}
		e.store.After = nil
		return errSlowDown
	}
}

// A request that was answered with SlowDown may have been applied, but nobody waits for it.
func TestSlowDownIsAnAnswer(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(&engine.Options{NoWait: true})
		s := e.session(g, 1)
		e.slowDownOnce("out/k")
		res, err := s.Put(e.Context(), "out/k", engine.Bytes([]byte("a")), &engine.PutOptions{CreateOnly: true})
		if err != nil || res.Outcome != engine.AlreadyApplied {
			e.Fatal(res, err)
		}
		e.slowDownOnce("out/k")
		e.is(e.delete(s, "out/k"), nil)
		e.is(e.put(s, "out/k", "b"), nil)
		e.is(g.Release(e.Context()), nil)
		e.fenceLists("token 1")
	})
}

func TestSlowDownLeavesTheOutcomeUnknown(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s := e.session(e.guard(&engine.Options{MaxAttempts: 1}), 1)
		e.slowDownOnce("out/k")
		r, _ := errors.AsType[*engine.Refusal](e.put(s, "out/k", "a"))
		if r == nil || r.Reason != engine.ErrOutcomeUnknown || !r.SettledFrom.After(time.Now()) {
			e.Fatalf("got %+v", r)
		}
	})
}

// The lost request stays in the permit, and still holds the owner's other writes back.
func TestUnheldWriteDoesNotWaitForALostRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, s := e.afterLostDelete(engine.Options{NoWait: true})
		_, err := s.Put(e.Context(), "out/k", engine.Bytes([]byte("new")), &engine.PutOptions{Overtake: true})
		e.is(err, nil)
		e.is(e.put(s, "out/k", "newer"), engine.ErrLeaseHeld)
		e.is(g.Release(e.Context()), nil)
		_, err = e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
		e.is(err, engine.ErrLeaseHeld)
	})
}

// The answer to a retry says nothing about the lost request before it, which may still land.
func TestSlowDownDoesNotSettleALostRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(&engine.Options{MaxAttempts: 2, Backoff: withoutBackoff})
		e.answersOnce("put", "out/k", errNoAnswer, errSlowDown)
		_, err := e.putAs(g, 1, "out/k", engine.PutOptions{})
		r := wantRefusal(e.T, err, engine.ErrOutcomeUnknown)
		e.deeplyEqual(time.Until(r.SettledFrom), 165*time.Second)
	})
}

// A write with a higher sequence is another write, even if the caller gives it the same write id.
// So a lost request of the earlier one must not undo it.
func TestLostRequestWithTheSameWriteIDUndoesNothing(t *testing.T) {
	for _, writes := range [][3]string{{"-", "a", "-"}, {"a", "-", "b"}, {"a", "b", "a"}} { // "-" is a delete
		t.Run(strings.Join(writes[:], ""), func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				slow := &delayer{Store: e.store}
				s := e.session(engine.New(slow, &engine.Options{Backoff: withoutBackoff}), 1)
				for i, text := range writes {
					if i == 1 { // its first request is held back, and its retry succeeds
						slow.key = "out/k"
					}
					var err error
					if text == "-" {
						_, err = s.Delete(e.Context(), "out/k", &engine.DeleteOptions{WriteID: testWriteID, Absent: true})
					} else {
						_, err = s.Put(e.Context(), "out/k", engine.Bytes([]byte(text)), &engine.PutOptions{WriteID: testWriteID})
					}
					e.is(err, nil)
				}
				_ = slow.held[0]()
				e.holds("out/k", strings.Replace(writes[2], "-", "absent", 1))
			})
		})
	}
}

func TestChangeOvertakesOnlyIfAsked(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, _ := e.afterLostDelete(engine.Options{NoWait: true})
		send := func(context.Context, engine.Limit) error { return nil }
		e.is(g.Change(e.Context(), e.token(1), "out/k", send, nil), engine.ErrLeaseHeld)
		e.is(g.Change(e.Context(), e.token(1), "out/k", send, &engine.ChangeOptions{Overtake: true}), nil)
	})
}

func TestDeleteOvertakesOnlyIfAsked(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := engine.New(&delayer{Store: e.store, key: "out/k"}, &engine.Options{NoWait: true})
		s := e.session(g, 1)
		e.is(e.put(s, "out/k", "x"), nil) // its first request is still on its way
		e.is(e.delete(s, "out/k"), engine.ErrLeaseHeld)
		_, err := s.Delete(e.Context(), "out/k", &engine.DeleteOptions{Overtake: true})
		e.is(err, nil)
		e.holds("out/k", "absent")
	})
}

func TestCompletionOvertakesOnlyIfAsked(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, _ bool) {
		g, _ := e.afterLostDelete(engine.Options{NoWait: true})
		u := e.programUpload(g, &engine.PutOptions{Overtake: true})
		u.completes(&engine.PutOptions{}, engine.ErrLeaseHeld)
		u.completes(&engine.PutOptions{Overtake: true}, nil)
		e.holds("out/k", "x")
	})
}

// A delete that finds no object sends no request, but a lost create would still undo it.
func TestDeleteOfNothingWaitsForALostCreate(t *testing.T) {
	for _, o := range []engine.DeleteOptions{{Absent: true}, {WriteID: testWriteID}, {WriteID: testWriteID, Absent: true}} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			slow := &delayer{Store: e.store, key: "out/k"}
			s := e.session(engine.New(slow, &engine.Options{MaxAttempts: 1}), 1)
			e.is(e.put(s, "out/k", "x"), engine.ErrOutcomeUnknown)
			e.is(errorOf(s.Delete(e.Context(), "out/k", &o)), nil)
			e.is(slow.held[0](), engine.ErrExpired)
		})
	}
}

// A lost replacement would reset the tags, but only while the object has the ETag that it names.
func TestChangeWaitsForALostReplacement(t *testing.T) {
	for text, want := range map[string]error{"old": engine.ErrLeaseHeld, "new": nil} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.overwrite("out/k", "old", nil)
			g := engine.New(&delayer{Store: e.store, key: "out/k"}, &engine.Options{NoWait: true})
			e.is(e.put(e.session(g, 1), "out/k", text), nil) // its first request is still in flight
			e.is(g.Change(e.Context(), e.token(1), "out/k", func(context.Context, engine.Limit) error { return nil }, nil), want)
		})
	}
}

package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A holder looks for a newer owner once a second, and gives up each permit after seven idle seconds.
func TestIdleHolderReleases(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		p.sent("0s read swap write(30s), 1s read, 2s read, 3s read, 4s read, 5s read, 6s read, 7s swap")
		e.is(errors.Join(p.release(), p.write(1)), nil)
		time.Sleep(time.Minute)
		p.sent("60s swap write(90s), 61s read, 62s read, 63s read, 64s read, 65s read, 66s read, 67s swap")
		e.fenceLists("token 1")
	})
}

func TestHolderWithARequestInFlightIsNotIdle(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("write", 1, 40*time.Second+halfASecond, nil)
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		if reads := p.requests("read"); len(reads) != 48 {
			e.Fatalf("it read the fence %d times, want once in each second from 0 to 47", len(reads))
		}
		e.fenceLists("token 1")
	})
}

func TestDeposedHolderReleasesWithItsLastAnswer(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("write", 1, 5*halfASecond, nil)
		written := p.start(func() error { return p.write(1) })
		e.is(e.permitProcess(engine.Options{NoWait: true}).claim(2), engine.ErrLeaseHeld)
		e.is(written(), nil)
		time.Sleep(time.Minute)
		p.sent("0s read swap write(30s), 1s read, 2s read, 2.5s swap")
		e.fenceLists("token 2")
	})
}

func TestFailingReleaseIsRepeatedUntilThePermitEnds(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		e.is(p.write(1), nil)
		p.requests()
		p.fault("swap", everyRequest, 0, engine.ErrDenied)
		time.Sleep(time.Minute)
		if swaps := p.requests("swap"); len(swaps) != 24 || !swaps[23].at.Equal(fakeDate(30)) {
			e.Fatalf("it tried %v, want each second from 7 to 30", swaps)
		}
	})
}

// Even a release that fails ends the signing. The next write takes a permit, and keeps it as usual.
func TestWriteAfterAFailedRelease(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		e.is(p.write(1), nil)
		time.Sleep(3 * halfASecond)
		p.fault("swap", 1, 0, engine.ErrDenied)
		e.is(p.release(), engine.ErrDenied)
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		p.sent("0s swap write(30s), 1.5s swap swap write(31s), 8.5s swap", "swap", "write")
	})
}

// A write whose permit was not confirmed sends nothing. The release then reads whether there is an entry.
func TestReleaseAfterAPermitThatWasNotConfirmed(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{MaxAttempts: 1})
		e.is(p.claim(1), nil)
		p.sent("0s read swap")
		p.fault("swap", 2, 0, engine.ErrDenied)
		e.is(p.write(1), engine.ErrDenied)
		e.is(p.write(1), engine.ErrDenied)
		e.is(p.release(), nil)
		p.sent("0s swap swap read")

		e.store.After = func(string, string) error { e.store.After = nil; return errNoAnswer }
		e.is(p.write(1), errNoAnswer)
		e.fenceLists("token 1, me until 30s")
		e.is(p.release(), nil)
		p.sent("0s swap read swap")
		e.fenceLists("token 1")
	})
}

func TestReleaseTakesAtMostTenSeconds(t *testing.T) {
	for _, stalls := range []string{"its own swap", "the swap of a write"} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			p := e.permitProcess(engine.Options{})
			e.is(p.write(1), nil)
			if stalls == "the swap of a write" {
				e.is(p.release(), nil)
			}
			if p.fault("swap", 1, 20*time.Second, nil); stalls == "the swap of a write" {
				defer p.start(func() error { return p.write(1) })()
			}
			e.takes(10*time.Second, 10*time.Second, func() { e.is(p.release(), context.DeadlineExceeded) })
		})
	}
}

// A request that outlasts the deadline of Release is not lost yet: the entry goes after its answer.
func TestEntryOutlivesAnImpatientRelease(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var log bytes.Buffer
		p := e.permitProcess(engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		p.fault("write", 1, 7*halfASecond, nil)
		written := p.start(func() error { return p.write(1) })
		e.is(p.g.Release(p.within(3*halfASecond)), context.DeadlineExceeded)
		e.fenceLists("token 1, me until 30s")
		e.is(written(), nil)
		time.Sleep(10 * time.Second)
		e.fenceLists("token 1")
		if text := log.String(); !strings.Contains(text, "requests in flight") || strings.Contains(text, "no final response") {
			e.Fatal(text)
		}
	})
}

func TestRenewalKeepsTheTimeOfALongCompletion(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("write", 1, time.Minute, nil)
		completed := p.start(p.longUpload())
		time.Sleep(25*time.Second + halfASecond)
		e.is(p.write(1), nil)
		p.sent("0s swap swap write(30s), 25.5s swap write(55s)", "swap", "write")
		e.fenceLists("token 1, me until 930s")
		e.is(completed(), nil)
	})
}

// The extra time of a long completion would cost the next owner 15 minutes after a crash. So a failure
// to give it back is repeated within a second, and only once it has worked are permits kept as usual.
func TestExtraTimeIsGivenBackAfterAFailure(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("write", 1, halfASecond, nil)
		completed := p.start(p.longUpload())
		p.fault("swap", 1, 0, engine.ErrDenied)
		e.is(completed(), nil)
		time.Sleep(time.Second)
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		p.sent("0s swap swap, 0.5s swap, 1s swap, 1.5s swap, 8.5s swap", "swap")
	})
	withExclusiveFixture(t, func(e *exclusiveFixture) { // The answer comes during a release that fails.
		p := e.permitProcess(engine.Options{})
		p.fault("write", 1, 5*halfASecond, nil)
		completed := p.start(p.longUpload())
		p.fault("read", 1, 3*time.Second, engine.ErrDenied)
		p.fault("swap", 2, 0, engine.ErrDenied)
		e.is(p.g.Release(p.within(halfASecond)), engine.ErrDenied)
		e.is(completed(), nil)
		time.Sleep(time.Second)
		e.fenceLists("token 1")
	})
}

// away puts the store at a distance: a request and its answer take half of it each.
func (e *exclusiveFixture) away(roundTrip time.Duration) {
	count := e.store.Before
	e.store.Before = func(op, key string) error {
		if time.Sleep(roundTrip / 2); op == "get" || op == "head" {
			defer time.Sleep(roundTrip / 2)
		}
		return count(op, key)
	}
	e.store.After = func(string, string) error { time.Sleep(roundTrip / 2); return nil }
}

func TestHandOverOfABusyOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.away(25 * time.Millisecond)
		old := e.guard(nil)
		s := e.session(old, 1)
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				var err error
				for err == nil {
					err = e.put(s, fmt.Sprint("out/", i), "old")
				}
				if !errors.Is(err, engine.ErrStale) {
					e.Error(err)
				}
			})
		}
		time.Sleep(3 * time.Second)
		e.takes(0, 2*time.Second, func() {
			wg.Go(func() {
				if err := old.WatchClaim(e.Context(), e.token(1), time.Hour); !errors.Is(err, engine.ErrStale) {
					e.Error(err)
				}
			})
			e.is(e.put(e.session(e.guard(nil), 2), "out/0", "new"), nil)
			wg.Wait()
		})
		e.holds("out/0", "new")
	})
}

// Whichever way it writes, a cancelled write returns, and its request is left to be answered.
func TestHandOverWithARequestInFlight(t *testing.T) {
	for name, write := range map[string]func(context.Context, *exclusiveFixture, *engine.Guard) error{
		"put": func(ctx context.Context, e *exclusiveFixture, g *engine.Guard) error {
			_, err := g.Put(ctx, e.token(1), "out/k", engine.Bytes([]byte("x")), nil)
			return err
		},
		"delete": func(ctx context.Context, e *exclusiveFixture, g *engine.Guard) error {
			_, err := g.Delete(ctx, e.token(1), "out/k", nil)
			return err
		},
		"complete": func(ctx context.Context, e *exclusiveFixture, g *engine.Guard) error {
			p, parts := e.begunParts(g, "out/k", 2)
			_, err := p.Complete(ctx, parts, nil)
			return err
		},
	} {
		for _, end := range []string{"is deposed", "releases"} {
			t.Run(name+" "+end, func(t *testing.T) {
				withExclusiveFixture(t, func(e *exclusiveFixture) {
					e.overwrite("out/k", "before", nil)
					old := engine.New(&laggard{e.store, "out/k", 40 * time.Second}, nil)
					ctx, cancel := context.WithTimeout(e.Context(), time.Second)
					defer cancel()
					e.takes(0, 4*time.Second, func() { e.is(write(ctx, e, old), engine.ErrOutcomeUnknown) })
					e.takes(36*time.Second, 38*time.Second, func() {
						if end == "releases" {
							e.is(old.Release(ctx), nil)
						}
						e.session(e.guard(&engine.Options{NoWait: end == "releases"}), 2)
					})
				})
			})
		}
	}
}

func TestHandOverDuringAChange(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.overwrite("out/k", "before", nil)
		ctx, cancel := context.WithCancel(e.Context())
		e.is(e.guard(nil).Change(ctx, e.token(1), "out/k", func(ctx context.Context, _ engine.Limit) error {
			cancel()
			time.Sleep(20 * time.Second)
			return ctx.Err()
		}, nil), nil)
		e.takes(0, 2*time.Second, func() { e.session(e.guard(nil), 2) })
	})
}

func TestReleaseKeepsADeadline(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		old := engine.New(&laggard{e.store, "out/k", time.Hour}, &engine.Options{MaxAttempts: 1})
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { _, _ = old.Put(e.Context(), e.token(1), "out/k", engine.Bytes(nil), nil) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(e.Context(), 5*time.Second)
		defer cancel()
		e.takes(5*time.Second, 5*time.Second, func() { e.is(old.Release(ctx), context.DeadlineExceeded) })
		e.takes(160*time.Second, 162*time.Second, func() { e.session(e.guard(nil), 2) })
	})
}

// A cancelled write whose request is still in flight could undo the next one, until it is answered.
func TestWriteWaitsForACancelledOne(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.overwrite("out/k", "before", nil)
		slow := &laggard{e.store, "out/k", 10 * time.Second}
		s := e.session(engine.New(slow, nil), 1)
		ctx, cancel := context.WithTimeout(e.Context(), time.Second)
		defer cancel()
		_, err := s.Delete(ctx, "out/k", nil)
		e.is(err, engine.ErrOutcomeUnknown)
		e.takes(16*time.Second, 17*time.Second, func() { e.is(e.put(s, "out/k", "after"), nil) })
	})
}

// A body that is too slow for one PUT goes as one part, so it may bring back the ETag of an upload,
// which a late replacement names.
func TestPutWaitsForTheReplacementOfAnUpload(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		slow := &delayer{Store: e.store}
		g := engine.New(slow, &engine.Options{MaxAttempts: 1})
		p, parts := e.begunParts(g, "out/k", 1)
		_, err := p.Complete(e.Context(), parts, nil)
		e.is(err, nil)
		s, err := g.ResumeSession(e.Context(), e.token(1), &engine.SessionOptions{LastSequence: 1})
		e.is(err, nil)
		slow.key = "out/k"
		e.is(e.put(s, "out/k", "late"), engine.ErrOutcomeUnknown)
		e.takes(165*time.Second, 167*time.Second, func() { e.is(e.put(s, "out/k", "x"), nil) })
	})
}

// A process is stopped while the swap for its first permit is on its way.
func TestReleaseOutrunsItsOwnSwap(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		slow := &delayer{Store: e.store}
		g := engine.New(slow, &engine.Options{MaxAttempts: 1})
		s := e.session(g, 1)
		slow.key = jobFenceKey
		e.is(e.put(s, "out/a", "a"), errNoAnswer)
		e.is(g.Release(e.Context()), nil)
		e.is(slow.held[0](), engine.ErrPreconditionFailed)
	})
}

func TestHandOverNamesWhoIsLeft(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.crash(1, "dead")
		time.Sleep(10 * time.Second)
		e.is(e.put(e.session(e.guard(&engine.Options{Holder: "alive"}), 1), "out/a", "a"), nil)
		for n := int64(2); n <= 3; n++ {
			_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(n), nil)
			e.is(err, engine.ErrLeaseHeld)
		}
		if f := e.fence(); len(f.Permits) > 0 || f.WaitsFor != "token 1 (alive)" || time.Until(f.Quiet) != 165*time.Second {
			e.Fatalf("before the hand-over: %+v", f)
		}
		time.Sleep(2 * time.Second)
		if f := e.fence(); len(f.Permits) > 0 || f.WaitsFor != "token 1 (dead)" || time.Until(f.Quiet) != 153*time.Second {
			e.Fatalf("after it: %+v", f)
		}
		e.takes(153*time.Second, 155*time.Second, func() {
			e.is(e.put(e.session(e.guard(&engine.Options{Holder: "next"}), 3), "out/a", "b"), nil)
		})
		if _, text := e.plain(jobFenceKey); strings.Count(text, `"holder"`) != 1 || len(e.fence().Permits) != 1 {
			e.Fatalf("the owner's fence is %s", text)
		}
	})
}

// What 7b2c1da does to the fence.
func TestHandOverWithTheOldRelease(t *testing.T) {
	for name, tt := range map[string]struct {
		edit        func(map[string]any)
		least, most time.Duration
	}{
		"its release removes its entry, and leaves quiet": {func(f map[string]any) { f["permits"] = f["permits"].([]any)[1:] }, 0, 0},
		"its claim removes every entry":                   {func(f map[string]any) { f["token"], f["permits"] = 3, nil }, 165 * time.Second, 167 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.crash(1, "old")
				_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
				e.is(err, engine.ErrLeaseHeld)
				e.editFence(tt.edit)
				e.takes(tt.least, tt.most, func() { e.session(e.guard(nil), 3) })
			})
		})
	}
}

func TestRebuildAllowsNoHandOver(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(e.put(e.session(e.guard(nil), 1), "out/a", "a"), nil)
		_, err := e.guard(nil).RebuildFence(e.Context(), e.token(2), nil)
		e.is(err, nil)
		e.takes(165*time.Second, 167*time.Second, func() { e.session(e.guard(nil), 3) })
	})
}

func TestGuardJoinsItsSuccessor(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.is(e.put(e.session(g, 1), "out/a", "a"), nil)
		_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
		e.is(err, engine.ErrLeaseHeld)
		e.takes(0, 0, func() { e.session(g, 2) })
	})
}

func TestAnsweredLongCompletionCostsNothingMore(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		m := &mortal{Store: e.store}
		g := engine.New(m, nil)
		p, parts := e.begunParts(g, "out/long", 257)
		_, err := p.Complete(e.Context(), parts, nil)
		e.is(errors.Join(err, e.put(e.session(g, 1), "out/next", "x")), nil)
		m.dead.Store(true)
		e.takes(165*time.Second, 167*time.Second, func() { e.session(e.guard(nil), 2) })
	})
}

// One completion that is answered must not end the extra time of another.
func TestLongCompletionsSideBySide(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := engine.New(&laggard{e.store, "out/slow", 10 * time.Minute}, nil)
		slow, slowParts := e.begunParts(g, "out/slow", 257)
		quick, quickParts := e.begunParts(g, "out/quick", 257)
		go func() { _, _ = slow.Complete(e.Context(), slowParts, nil) }()
		synctest.Wait()
		e.takes(0, 0, func() {
			_, err := quick.Complete(e.Context(), quickParts, nil)
			e.is(err, nil)
		})
		e.takes(10*time.Minute, 10*time.Minute+2*time.Second, func() { e.session(e.guard(nil), 2) })
	})
}

func TestUnansweredRequestIsReportedOnce(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var log bytes.Buffer
		g := engine.New(&delayer{Store: e.store, key: "out/a"}, &engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		s := e.session(g, 1)
		for range 10 {
			e.is(errors.Join(e.put(s, "out/a", time.Now().String()), g.Release(e.Context()), g.Release(e.Context())), nil)
			time.Sleep(40 * time.Second)
		}
		if n := strings.Count(log.String(), "must wait until that request can no longer be applied"); n != 1 {
			e.Fatalf("%d times:\n%s", n, &log)
		}
	})
}

// A holder costs a GET a second while it has an entry, and one that writes every few seconds
// keeps its entry.
func TestCostOfAHolder(t *testing.T) {
	for _, every := range []time.Duration{100 * time.Millisecond, 5 * time.Second} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			var gets, swaps atomic.Int64
			e.store.Before = func(op, key string) error {
				if key == jobFenceKey {
					map[string]*atomic.Int64{"get": &gets, "put": &swaps}[op].Add(1)
				}
				return nil
			}
			s := e.session(e.guard(nil), 1)
			for range 10 * time.Minute / every {
				e.is(e.put(s, "out/heartbeat", "alive"), nil)
				time.Sleep(every)
			}
			time.Sleep(time.Hour)
			t.Logf("a write every %s for 600 s: %d GETs, %d swaps", every, gets.Load(), swaps.Load())
			if gets.Load() > 610 || swaps.Load() > 3+600/20 {
				e.Fail()
			}
		})
	}
}

func TestJoinersDoNotDelayAHandOver(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.away(25 * time.Millisecond)
		old := engine.New(&laggard{e.store, "out/k", 5 * time.Second}, nil)
		var wg sync.WaitGroup
		wg.Go(func() { _, _ = old.Put(e.Context(), e.token(1), "out/k", engine.Bytes(nil), nil) })
		time.Sleep(time.Second)
		_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
		e.is(err, engine.ErrLeaseHeld)
		puts, requests, begun := e.store.Puts, e.onFence.Load(), time.Now()
		for range 1000 {
			wg.Go(func() {
				if _, err := e.guard(nil).Claim(e.Context(), e.token(2), nil); err != nil {
					e.Error(err)
				}
			})
		}
		e.takes(4*time.Second, 7*time.Second, wg.Wait) // the request in flight takes 4 more seconds
		t.Logf("the last joiner began after %s; %d requests for the fence", time.Since(begun), e.onFence.Load()-requests)
		if e.store.Puts != puts+1 || e.onFence.Load()-requests > 7000 {
			e.Fatalf("%d swaps, and only the release needs one", e.store.Puts-puts)
		}
	})
}

// Commands that write once each, as under xargs -P, leave the next owner nothing to wait for.
func TestShortCommandsNeedNoSharedPermit(t *testing.T) {
	for _, atOnce := range []int{8, 16, 32} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.away(25 * time.Millisecond)
			var wg sync.WaitGroup
			begun := time.Now()
			for i := range atOnce {
				wg.Go(func() {
					for n := range 5 {
						g := e.guard(nil)
						_, err := g.Put(e.Context(), e.token(1), fmt.Sprint("out/", i, "/", n), engine.Bytes(nil), nil)
						if err = errors.Join(err, g.Release(e.Context())); err != nil {
							e.Error(err)
						}
					}
				})
			}
			wg.Wait()
			t.Logf("%d commands, %d at once: %s, %d requests for the fence", 5*atOnce, atOnce, time.Since(begun), e.onFence.Load())
			e.session(e.guard(&engine.Options{NoWait: true}), 2)
		})
	}
}

func TestDeposedOwnerSendsNoParts(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx, old, token := e.Context(), e.guard(nil), e.token
		begun, err := old.NewParts(ctx, token(1), "out/begun", nil)
		e.is(err, nil)
		sent := map[string]int{}
		e.store.Before = func(op, _ string) error {
			if strings.HasSuffix(op, "-part") || op == "create-upload" {
				if sent[op]++; op == "upload-part" && sent[op] == 1 {
					_, err := e.guard(nil).Claim(ctx, token(2), nil)
					time.Sleep(2 * time.Second)
					return err
				}
			}
			return nil
		}
		large := engine.Bytes(make([]byte, 4*engine.MinPart))
		for range 2 {
			_, err = old.Put(ctx, token(1), "out/large", large, &engine.PutOptions{PartSize: engine.MinPart, Concurrency: 1})
			e.is(err, engine.ErrStale)
		}
		_, err = old.NewParts(ctx, token(1), "out/late", nil)
		e.is(err, engine.ErrStale)
		_, err = begun.SendPart(ctx, 1, strings.NewReader("x"), 1)
		e.is(err, engine.ErrStale)
		_, err = begun.CopyPart(ctx, 1, engine.CopySource{Key: "out/source"})
		e.is(err, engine.ErrStale)
		e.is(begun.Abort(ctx), nil)
		if fmt.Sprint(sent) != "map[create-upload:1 upload-part:1]" {
			e.Fatal(sent)
		}
		for up := range e.store.Uploads(ctx, "") {
			e.Fatalf("%+v was left", up)
		}
	})
}

// A write that claims takes its permit in the same swap, and uses it only if that is answered.
func TestClaimingWriteSwapsOnce(t *testing.T) {
	for lost, want := range map[bool]int64{false: 2, true: 4} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.After = func(string, string) error {
				if e.store.After = nil; lost {
					return errNoAnswer
				}
				return nil
			}
			_, err := e.guard(nil).Put(e.Context(), e.token(1), "out/a", engine.Bytes(nil), nil)
			e.is(err, nil)
			if n := e.onFence.Load(); n != want || len(e.fence().Permits) != 1 {
				e.Fatalf("lost answer %t: %d requests for the fence, which is %+v", lost, n, e.fence())
			}
		})
	}
}

// A drainingStore notes that it was drained.
type drainingStore struct {
	engine.Store
	drained bool
}

func (s *drainingStore) Drain(ctx context.Context) { s.drained = ctx.Err() == nil }

func TestReleaseDrainsBothStores(t *testing.T) {
	data := &drainingStore{Store: mems3.New()}
	root := &drainingStore{Store: mems3.New()}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err := engine.New(data, &engine.Options{RootStore: root}).Release(ended)
	if err != nil || !data.drained || !root.drained {
		t.Errorf("the data's store is drained: %t, the root's: %t, error: %v", data.drained, root.drained, err)
	}
}

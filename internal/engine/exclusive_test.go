package engine_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

func TestExclusiveNightsLeaveThePlainBucket(t *testing.T) {
	for _, versioning := range []engine.Versioning{engine.VersioningOff, engine.VersioningOn} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.Bucket.Versioning = versioning
			e.overwrite("out/part-0", "from before", nil)
			e.overwrite("out/_SUCCESS", "", nil)
			e.takes(0, 0, func() {
				for night := int64(1); night <= 5; night++ {
					e.onFence.Store(0)
					g := e.guard(nil)
					s := e.session(g, night)
					e.is(e.delete(s, fmt.Sprint("out/part-", night-1)), nil)
					e.is(e.put(s, fmt.Sprint("out/part-", night), "rows"), nil)
					for range 3 {
						e.is(e.put(s, "out/_SUCCESS", ""), nil)
					}
					e.is(g.Release(e.Context()), nil)
					if n := e.onFence.Load(); n != 4 {
						e.Fatalf("night %d made %d requests for the fence", night, n)
					}
					e.holds(fmt.Sprint("out/part-", night-1), "absent")
				}
			})
			empty := md5.Sum(nil)
			if obj, _ := e.plain("out/_SUCCESS"); obj.ETag != `"`+hex.EncodeToString(empty[:])+`"` || len(obj.Metadata) != 1 {
				e.Fatalf("_SUCCESS is %+v", obj)
			}
			for _, c := range e.store.Conditions[3:] {
				if c.Limit().IsZero() {
					e.Fatal("a request had no limit")
				}
			}
		})
	}
}

func TestExclusiveOutwaitsHeldRequests(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.overwrite("out/data", "old", nil)
		slow := &delayer{Store: e.store}
		old := engine.New(slow, &engine.Options{MaxAttempts: 1, Holder: "pod-a"})
		s := e.session(old, 1)
		slow.key = "out/data"
		e.is(e.delete(s, "out/data"), engine.ErrOutcomeUnknown)
		slow.key = "out/_SUCCESS"
		e.is(e.put(s, "out/_SUCCESS", ""), engine.ErrOutcomeUnknown)
		e.is(old.Release(e.Context()), nil) // which must keep the permit

		_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
		e.is(err, engine.ErrLeaseHeld)
		ctx, cancel := context.WithTimeout(e.Context(), 0)
		cancel()
		_, err = e.guard(nil).Claim(ctx, e.token(3), nil)
		e.is(err, context.DeadlineExceeded)

		var told []string
		next := e.guard(&engine.Options{Waiting: func(w engine.Waiting) { told = append(told, w.Why) }})
		e.takes(165*time.Second, 167*time.Second, func() { e.is(e.put(e.session(next, 4), "out/data", "new"), nil) })
		if len(told) != 1 || !strings.Contains(told[0], "token 1 (pod-a)") {
			e.Fatalf("told %q", told)
		}
		for _, deliver := range slow.held {
			e.is(deliver(), engine.ErrExpired)
		}
		e.is(e.put(s, "out/other", "late"), engine.ErrStale)
		e.holds("out/data", "new")
		e.holds("out/_SUCCESS", "absent")
		e.holds("out/other", "absent")
	})
}

func TestExclusiveWaitEnds(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.crash(1, "a")
		ctx, cancel := context.WithTimeout(e.Context(), 5*time.Second)
		defer cancel()
		_, err := e.guard(nil).Claim(ctx, e.token(2), nil)
		if w := new(engine.WaitError); !errors.As(err, &w) || time.Until(w.PossibleFrom) != 161*time.Second {
			e.Fatalf("interrupted: %v", err)
		}
		go func() {
			time.Sleep(time.Second)
			_, _ = e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(4), nil)
		}()
		e.takes(0, 30*time.Second, func() {
			_, err = e.guard(nil).Claim(e.Context(), e.token(3), nil)
			e.is(err, engine.ErrStale)
		})
	})
}

func TestExclusiveNoWaitAfter(t *testing.T) {
	for name, end := range map[string]func(*exclusiveFixture, *engine.Guard, *engine.Session) *engine.Guard{
		"an idle owner": func(e *exclusiveFixture, _ *engine.Guard, _ *engine.Session) *engine.Guard {
			time.Sleep(8 * time.Second)
			return e.guard(nil)
		},
		"the same Guard": func(_ *exclusiveFixture, g *engine.Guard, _ *engine.Session) *engine.Guard { return g },
		"an interrupted write": func(e *exclusiveFixture, g *engine.Guard, s *engine.Session) *engine.Guard {
			ctx, cancel := context.WithCancel(e.Context())
			e.store.After = func(string, string) error { cancel(); time.Sleep(time.Second); return nil }
			_, err := s.Put(ctx, "out/b", engine.Bytes(nil), nil)
			e.store.After = nil
			e.is(errors.Join(err, g.Release(ctx)), nil)
			return e.guard(nil)
		},
		"lost answers to swaps": func(e *exclusiveFixture, g *engine.Guard, s *engine.Session) *engine.Guard {
			swaps := 0
			e.store.After = func(_, key string) error {
				if key != jobFenceKey {
					return nil
				}
				if swaps++; swaps%2 == 1 {
					return errNoAnswer
				}
				return nil
			}
			e.store.Body(jobFenceKey) // the store's lock shows the hook to the Guard's timer
			time.Sleep(25 * time.Second)
			e.is(errors.Join(e.put(s, "out/b", "b"), g.Release(e.Context())), nil)
			e.store.After = nil
			return e.guard(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				g := e.guard(nil)
				s := e.session(g, 1)
				e.is(e.put(s, "out/a", "a"), nil)
				next := end(e, g, s)
				e.takes(0, 0, func() { e.is(e.put(e.session(next, 2), "out/a", "b"), nil) })
				e.is(e.put(s, "out/c", "late"), engine.ErrStale)
			})
		})
	}
}

// A write waits only if an unanswered attempt of its own holder could undo it.
func TestExclusiveOutlastsOwnAttempts(t *testing.T) {
	for _, c := range []struct {
		before, lost, then string // bytes; "-" is absent, or a delete
		waits              bool
	}{
		{"-", "a", "-", true}, {"-", "a", "b", false},
		{"a", "-", "b", true}, {"a", "-", "-", false},
		{"a", "b", "a", true}, {"a", "b", "c", false}, {"a", "b", "-", false},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				slow := &delayer{Store: e.store}
				s := e.session(engine.New(slow, nil), 1)
				write := func(text string) {
					if text != "-" {
						e.is(e.put(s, "out/k", text), nil)
						return
					}
					_, err := s.Delete(e.Context(), "out/k", &engine.DeleteOptions{Absent: true})
					e.is(err, nil)
				}
				write(c.before)
				slow.key = "out/k"
				write(c.lost) // its retry succeeds
				e.takes(0, 0, func() { e.is(e.put(s, "out/other", "x"), nil) })
				var least, most time.Duration
				if c.waits {
					least, most = 160*time.Second, 167*time.Second
				}
				e.takes(least, most, func() { write(c.then) })
				_ = slow.held[0]()
				e.holds("out/k", strings.Replace(c.then, "-", "absent", 1))
			})
		})
	}
}

func TestExclusiveLostAnswerToADelete(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s := e.session(e.guard(nil), 1)
		e.is(e.put(s, "out/k", "a"), nil)
		obj, _ := e.plain("out/k")
		e.store.After = func(string, string) error { return errNoAnswer }
		res, err := s.Delete(e.Context(), "out/k", &engine.DeleteOptions{IfETag: obj.ETag})
		if err != nil || res.Outcome != engine.AlreadyApplied {
			e.Fatal(res, err)
		}
		e.is(e.delete(s, "out/k"), engine.ErrNotFound)
	})
}

func TestExclusiveLargeWritesUseParts(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, large := e.guard(nil), append(bytes.Repeat([]byte("x"), 6<<20), testWriteID.String()...)
		_, err := g.Put(e.Context(), e.token(1), "out/put", engine.Bytes(large), nil)
		e.is(err, nil)
		_, err = g.Copy(e.Context(), e.token(1), "out/copy", engine.CopyFrom{Key: "out/put"}, nil)
		e.is(err, nil)
		_, err = g.Edit(e.Context(), e.token(1), "out/edit", func(context.Context, *engine.Editing) ([]byte, error) { return large, nil },
			&engine.EditOptions{PutOptions: engine.PutOptions{WriteID: testWriteID}})
		e.is(err, nil)
		for _, key := range []string{"out/put", "out/copy", "out/edit"} {
			if obj, text := e.plain(key); !strings.Contains(obj.ETag, "-") || text != string(large) {
				e.Fatalf("%s has ETag %s and %d bytes", key, obj.ETag, len(text))
			}
		}
	})
}

func TestExclusiveUploads(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.SmallParts, e.store.Bucket.CompletesAfterChange = true, true
		g := e.guard(nil)
		begin := func(key string, n int) (*engine.Parts, []engine.Part) {
			p, err := g.NewParts(e.Context(), e.token(1), key, nil)
			e.is(err, nil)
			parts := make([]engine.Part, n)
			for i := range parts {
				parts[i], err = p.SendPart(e.Context(), i+1, strings.NewReader("x"), 1)
				e.is(err, nil)
			}
			return p, parts
		}
		left, leftParts := begin("out/left", 1)
		long, longParts := begin("out/long", 257)
		e.store.After = func(op, _ string) error {
			if op == "complete" {
				return errNoAnswer
			}
			return nil
		}
		_, err := long.Complete(e.Context(), longParts, nil)
		e.is(errors.Join(err, g.Release(e.Context())), nil)

		next := e.guard(nil)
		e.takes(17*time.Minute, 18*time.Minute, func() { e.session(next, 2) })
		left, err = next.OpenParts("out/left", left.ID())
		e.is(err, nil)
		_, err = left.Complete(e.Context(), leftParts, nil)
		e.is(err, engine.ErrStale)
	})
}

func TestExclusiveChange(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		s := e.session(g, 1)
		e.is(errors.Join(e.put(s, "out/k", "a"), e.put(s, "out/k", "b")), nil)
		sent := 0
		send := func(_ context.Context, l engine.Limit) error {
			if sent++; sent == 1 {
				time.Sleep(time.Minute)
			}
			return l.Check(time.Now())
		}
		e.is(g.Change(e.Context(), e.token(1), "out/k", send, nil), nil)
		e.is(g.Change(e.Context(), e.token(1), "out/none", send, nil), engine.ErrNotFound)
		e.session(g, 2)
		e.is(g.Change(e.Context(), e.token(1), "out/k", send, nil), engine.ErrStale)
		if sent != 2 {
			e.Fatalf("sent %d times", sent)
		}
	})
}

// Many processes write under one token, to a store that is 30 ms away.
func TestExclusiveFleet(t *testing.T) {
	for _, holders := range []int{2, 32, testsize.OrQuick(1000, 100)} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			count := e.store.Before
			e.store.Before = func(op, key string) error { time.Sleep(30 * time.Millisecond); return count(op, key) }
			e.store.After = func(string, string) error { time.Sleep(30 * time.Millisecond); return nil }
			const writes = 12
			var wg sync.WaitGroup
			var mu sync.Mutex
			var slowest time.Duration
			for i := range holders {
				wg.Go(func() {
					g := e.guard(nil)
					for n := range writes {
						begun := time.Now()
						if _, err := g.Put(e.Context(), e.token(1), fmt.Sprint("out/", i, "/", n), engine.Bytes(nil), nil); err != nil {
							e.Error(err)
						}
						mu.Lock()
						slowest = max(slowest, time.Since(begun))
						mu.Unlock()
						time.Sleep(10 * time.Second)
					}
					if err := g.Release(e.Context()); err != nil {
						e.Error(err)
					}
				})
			}
			wg.Wait()
			each := float64(e.onFence.Load()) / float64(holders)
			f, err := e.guard(nil).ExclusiveScope(e.Context(), "", "job")
			e.is(err, nil)
			t.Logf("%d holders, two minutes: %.1f requests for the fence each, slowest write %s, shared permit %t", holders, each, slowest, !f.SharedUntil.IsZero())
			most := 40.0
			if holders <= 32 { // each has an entry, and looks for a newer owner once a second
				most += 140
			}
			if slowest > 5*time.Second || each > most || len(f.Permits) > 0 || holders <= 32 && !f.SharedUntil.IsZero() {
				e.Errorf("the fleet stalls, or has left permits: %+v", f)
			}
			e.session(e.guard(nil), 2)
			if !f.SharedUntil.IsZero() && time.Since(f.SharedUntil) <= 135*time.Second {
				e.Error("the next owner did not wait for the shared permit")
			}
		})
	}
}

func TestExclusiveRefusals(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx := e.Context()
		put := func(g *engine.Guard, tok engine.Token, key string, o *engine.PutOptions) error {
			_, err := g.Put(ctx, tok, key, engine.Bytes([]byte("x")), o)
			return err
		}
		owner := e.guard(nil)
		e.is(put(owner, e.token(2), "out/k", nil), nil)
		e.is(put(owner, e.token(2), "out/k", nil), engine.ErrReplayed)
		shared, _ := engine.NewToken(jobIssuerID, "job", 9)
		foreign, _ := engine.NewToken(engine.IssuerID{2}, "job", 9)
		foreign, _ = foreign.Exclusive("s3://mem/")
		elsewhere, _ := shared.Exclusive("s3://other/")
		puts := e.store.Puts

		e.is(put(e.guard(nil), e.token(1), "out/new", nil), engine.ErrStale)
		e.is(put(e.guard(&engine.Options{Issuer: engine.NewMemTable(jobIssuerID).Of}), shared, "out/new", nil), engine.ErrMalformedToken)
		_, err := e.guard(nil).Claim(ctx, shared, nil)
		e.is(err, engine.ErrForWorkers)
		e.is(put(e.guard(nil), foreign, "out/new", nil), engine.ErrIssuerMismatch)
		e.is(put(e.guard(nil), elsewhere, "out/new", nil), engine.ErrScopeMismatch)
		e.is(put(e.guard(&engine.Options{Root: "wrong"}), e.token(9), "out/new", nil), engine.ErrScopeMismatch)
		e.is(put(e.guard(nil), e.token(9), "outside", nil), engine.ErrScopeMismatch)
		unproven := func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, TimeLimited: true}, nil
		}
		e.is(put(e.guard(&engine.Options{Profile: unproven}), e.token(9), "out/new", nil), engine.ErrStoreUnsafe)
		res, err := e.guard(nil).Put(ctx, e.token(9), "out/new", engine.Bytes(nil), &engine.PutOptions{DryRun: true})
		if err != nil || res.Waiting == nil || res.Outcome != engine.Created {
			e.Fatal(res, err)
		}
		for _, owns := range []string{"s3://mem/", "s3://mem/out", "s3://mem/out/deep/"} {
			_, err = e.guard(nil).MakeExclusive(ctx, "other", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{owns}})
			e.is(err, engine.ErrScopeMismatch)
		}
		for _, owns := range []string{"s3://mem//out/", "s3://mem/x/../out", "s3://mem/.s3fence/", "out"} {
			_, err = e.guard(nil).MakeExclusive(ctx, "other", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{owns}})
			e.is(err, engine.ErrInvalid)
		}
		if e.store.Puts != puts {
			e.Fatal("a refused write or a dry run has swapped the fence")
		}

		e.overwrite("out/theirs", "", map[string]string{engine.RecordKey: engine.Record{Issuer: jobIssuerID, Scope: "other", Number: 1, Sequence: 1, State: engine.Live}.String()})
		_, err = owner.Delete(ctx, e.token(2), "out/theirs", nil)
		e.is(err, engine.ErrScopeMismatch)
		_, err = e.guard(nil).MakeExclusive(ctx, "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Number: 2, Owns: []string{"s3://mem/outside"}})
		e.is(errors.Join(err, put(owner, e.token(2), "outside", nil)), nil)
	})
}

func TestExclusiveFenceIsRebuilt(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(e *exclusiveFixture, obj engine.Object, text string)
		reason engine.Reason
	}{
		"missing": {func(e *exclusiveFixture, _ engine.Object, _ string) { e.store.Remove(jobFenceKey) }, engine.ErrFenceLost},
		"edited": {func(e *exclusiveFixture, obj engine.Object, text string) {
			e.overwrite(jobFenceKey, strings.Replace(text, `"token":1`, `"token":0`, 1), obj.Metadata)
		}, engine.ErrCorruptRecord},
		"restored": {func(e *exclusiveFixture, obj engine.Object, text string) {
			time.Sleep(time.Hour)
			e.overwrite(jobFenceKey, text, obj.Metadata)
		}, engine.ErrCorruptRecord},
		"dated ahead": {func(e *exclusiveFixture, _ engine.Object, _ string) {
			e.store.Now = func() time.Time { return time.Now().AddDate(3, 0, 0) }
			e.is(e.put(e.session(e.guard(nil), 2), "out/k", "b"), nil)
			e.store.Now = nil
		}, engine.ErrCorruptRecord},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				old := e.session(e.guard(nil), 1)
				e.is(e.put(old, "out/k", "a"), nil)
				obj, text := e.plain(jobFenceKey)
				c.damage(e, obj, text)
				_, err := e.guard(nil).Put(e.Context(), e.token(3), "out/new", engine.Bytes(nil), nil)
				if r := new(engine.Refusal); !errors.As(err, &r) || r.Reason != c.reason || r.Cures[0].Kind != engine.CureRebuildFence {
					e.Fatal(err)
				}
				e.holds("out/new", "absent")
				e.overwrite(engine.ScopeFenceKey("", "neighbour"), "damaged too", obj.Metadata)
				_, err = e.guard(nil).RebuildFence(e.Context(), e.token(4), []string{"s3://mem/out/"})
				e.is(err, nil)
				e.takes(165*time.Second, 167*time.Second, func() { e.is(e.put(e.session(e.guard(nil), 5), "out/k", "c"), nil) })
				e.is(e.put(old, "out/new", "late"), engine.ErrStale)
			})
		})
	}
}

func TestExclusiveConversion(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx := e.Context()
		shared, _ := engine.NewToken(jobIssuerID, "old", 7)
		plantUnconverted(e.store, shared)
		plantTombstone(e.store, shared, "old/gone")
		g := e.guard(&engine.Options{Issuer: engine.NewMemTable(jobIssuerID).Of})
		for range 2 {
			_, err := g.MakeExclusive(ctx, "old", engine.ExclusiveOptions{Issuer: jobIssuerID, Number: 7, Owns: []string{"s3://mem/old/"}})
			e.is(err, nil)
		}
		tok, _ := engine.NewToken(jobIssuerID, "old", 8)
		tok, _ = tok.Exclusive(g.Home())
		e.takes(285*time.Second, 287*time.Second, func() {
			_, err := g.Delete(ctx, tok, "old/gone", &engine.DeleteOptions{Absent: true})
			e.is(err, nil)
		})
		e.holds("old/gone", "absent")
		e.is(errorOf(g.Put(ctx, shared, "old/late", engine.Bytes(nil), nil)), engine.ErrMalformedToken)
		if r, err := e.guard(nil).Claimed(ctx, "old"); err != nil || r.Number != 8 {
			e.Fatal(r, err)
		}
	})
}

func TestExclusiveTokenText(t *testing.T) {
	tok, _ := engine.NewToken(jobIssuerID, "job", 48)
	tok, _ = tok.Exclusive("s3://bucket/a:b/ü c/")
	text := tok.String()
	if back, err := engine.ParseToken(text); err != nil || back != tok {
		t.Fatal(back, err)
	}
	for n := 1; n < len(text); n++ {
		if _, err := engine.ParseToken(text[:n]); !errors.Is(err, engine.ErrMalformedToken) {
			t.Fatalf("%q: %v", text[:n], err)
		}
	}
	if _, err := tok.Exclusive("bucket"); !errors.Is(err, engine.ErrInvalid) {
		t.Fatal(err)
	}
}

// After a wait for its own attempt, a write decides by what is there then.
func TestExclusiveLooksAgainAfterItsWait(t *testing.T) {
	for _, noWait := range []bool{false, true} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			slow := &delayer{Store: e.store, key: "out/k"}
			s := e.session(engine.New(slow, &engine.Options{MaxAttempts: 1, NoWait: noWait}), 1)
			if r := new(engine.Refusal); !errors.As(e.put(s, "out/k", "late"), &r) || time.Until(r.SettledFrom) != 165*time.Second {
				e.Fatalf("%+v", r)
			}
			if noWait {
				e.is(e.delete(s, "out/k"), engine.ErrLeaseHeld)
				return
			}
			go func() { time.Sleep(time.Second); _ = slow.held[0]() }()
			e.is(e.delete(s, "out/k"), nil)
			e.holds("out/k", "absent")
		})
	}
}

func TestExclusiveExpectsAbsentInAVersionedBucket(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.Versioning = engine.VersioningOn
		if res, err := e.guard(nil).Put(e.Context(), e.token(1), "out/k", engine.Bytes(nil), &engine.PutOptions{ExpectAbsent: true}); err != nil || res.Requests != 1 {
			e.Fatal(res, err)
		}
	})
}

func TestMakeExclusiveRefusesBadInput(t *testing.T) {
	var many []string
	for i := range 101 {
		many = append(many, fmt.Sprint("s3://other/", i))
	}
	for name, c := range map[string]struct {
		root, scope string
		owns        []string
		want        error
	}{
		"a bad name":                   {"", "a job", []string{"s3://mem/out"}, engine.ErrInvalid},
		"no prefix":                    {"", "job", nil, engine.ErrInvalid},
		"no bucket":                    {"", "job", []string{"s3:///out"}, engine.ErrInvalid},
		"a dot as a folder":            {"", "job", []string{"s3://mem/./out"}, engine.ErrInvalid},
		"a prefix that no key has":     {"", "job", []string{"s3://other/\xff"}, engine.ErrInvalid},
		"101 prefixes":                 {"", "job", many, engine.ErrInvalid},
		"100 prefixes":                 {"", "job", many[:100], nil},
		"a URL's scope":                {"", scopeOfFolder("out/"), []string{"s3://mem/out"}, nil},
		"a URL's scope for another":    {"", scopeOfFolder("out/"), []string{"s3://mem/other"}, engine.ErrInvalid},
		"a URL's scope under any root": {"team", scopeOfFolder("out/"), []string{"s3://mem/out"}, engine.ErrInvalid},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			_, err := e.guard(&engine.Options{Root: c.root, OpenBucket: noOtherBucket}).MakeExclusive(e.Context(), c.scope, engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: c.owns})
			e.is(err, c.want)
			e.deeplyEqual(e.store.Puts > 0, c.want == nil)
		})
	}
	withoutScopes(t, "a bad name is not read either", func(e *exclusiveFixture) {
		_, err := e.guard(nil).ExclusiveScope(e.Context(), "", "a job")
		e.is(err, engine.ErrInvalid)
	})
}

// undatedMisses is a store that has no date for a GET of a missing object.
type undatedMisses struct{ *mems3.Store }

func (s undatedMisses) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, r, err := s.Store.Get(ctx, key, o)
	if err != nil {
		obj = engine.Object{}
	}
	return obj, r, err
}

func TestMakeExclusiveOnOtherStores(t *testing.T) {
	withoutScopes(t, "a store needs dates", func(e *exclusiveFixture) {
		undated := mems3.New()
		undated.Now = func() time.Time { return time.Time{} }
		for store, want := range map[engine.Store]error{
			undated: engine.ErrStoreUnsafe, undatedMisses{e.store}: nil,
		} {
			_, err := engine.New(store, nil).MakeExclusive(e.Context(), "job", owningFolders("out/"))
			e.is(err, want)
		}
	})
	withoutScopes(t, "a fence that can't be read ends it", func(e *exclusiveFixture) {
		e.denyUnder("get", jobFenceKey)
		e.deeplyEqual(e.sortedRequests("", func() { e.is(e.makeScope("job", "out/"), engine.ErrDenied) }), []string{"get " + jobFenceKey})
	})
	withoutScopes(t, "a fence that can't be read again is not called lost", func(e *exclusiveFixture) {
		e.plantRecord("out/k", "job", 1, engine.Live)
		var reads atomic.Int64
		e.store.Before = func(op, key string) error {
			if op == "get" && key == jobFenceKey && reads.Add(1) > 1 {
				return engine.ErrDenied
			}
			return nil
		}
		e.is(e.makeScope("job", "out/"), engine.ErrDenied)
	})
}

func TestMakeExclusiveReturnsTheFence(t *testing.T) {
	withoutScopes(t, "as planned, made and extended", func(e *exclusiveFixture) {
		g, o := e.guard(nil), owningFolders("out", "logs")
		o.DryRun = true
		f, err := g.MakeExclusive(e.Context(), "job", o)
		e.is(err, nil)
		e.deeplyEqual(f, &engine.ExclusiveScope{
			Scope: "job", Issuer: jobIssuerID, URL: e.store.URL(jobFenceKey), Owns: []string{"s3://mem/logs/", "s3://mem/out/"}, Date: time.Now().UTC().Truncate(time.Second),
		})
		e.deeplyEqual(e.sortedRequests(jobFenceKey, func() { e.is(e.makeScope("job", "out"), nil) }), []string{"get", "head", "head", "put"})
		f, err = g.MakeExclusive(e.Context(), "job", owningFolders("logs"))
		e.is(err, nil)
		e.deeplyEqual(f, e.fence())
		e.deeplyEqual(f.Owns, []string{"s3://mem/logs/", "s3://mem/out/"})
	})
	withoutScopes(t, "of a shared scope that was never claimed", func(e *exclusiveFixture) {
		e.plantRecord("out/k", "job", 7, engine.Live)
		o := owningFolders("out/")
		o.Number = 7
		f, err := e.guard(nil).MakeExclusive(e.Context(), "job", o)
		if err != nil || f.Number != 7 || time.Until(f.Quiet) != 285*time.Second {
			e.Fatalf("got %+v, %v", f, err)
		}
	})
	// Another maker finishes, and its job writes, while this one looks at the fence or for traces.
	for _, at := range [][2]string{{"head", jobFenceKey}, {"list", "out/"}} {
		withoutScopes(t, "of a maker that came before the "+at[0], func(e *exclusiveFixture) {
			e.aheadOfFirst(at[0], at[1], func() {
				e.plantScope("job", 3, "out/")
				e.plantRecord("out/k", "job", 3, engine.Live)
			})
			f, err := e.guard(nil).MakeExclusive(e.Context(), "job", owningFolders("out/"))
			if err != nil || f.Number != 3 || e.store.Puts != 0 {
				e.Fatalf("got %+v, %v after %d writes", f, err, e.store.Puts)
			}
		})
	}
}

func TestMakeExclusiveKeepsAForeignFence(t *testing.T) {
	withoutScopes(t, "of another scope", func(e *exclusiveFixture) {
		e.plantRecord(jobFenceKey, "other", 3, engine.Live)
		e.is(e.makeScope("job", "out/"), engine.ErrCorruptRecord)
	})
	withoutScopes(t, "of another counter", func(e *exclusiveFixture) {
		e.plantScope("job", 3, "out/")
		_, err := e.guard(nil).MakeExclusive(e.Context(), "job", engine.ExclusiveOptions{Issuer: engine.IssuerID{2}, Number: 5, Owns: []string{"s3://mem/out/"}})
		e.is(err, engine.ErrIssuerMismatch)
		r, _ := errors.AsType[*engine.Refusal](err)
		e.deeplyEqual(r.Offered, engine.Record{Issuer: engine.IssuerID{2}, Scope: "job", Number: 5, Sequence: 1, State: engine.Live})
	})
}

// The scope "job" owns out/, and is made again with one prefix.
func TestMakeExclusiveBesideARival(t *testing.T) {
	on := func(prefix string, n int64) func(*exclusiveFixture) {
		return func(e *exclusiveFixture) { e.plantScope("rival", n, prefix) }
	}
	damaged := func(e *exclusiveFixture) { e.plantDamagedScope("rival") }
	meanwhile := func(f func(*exclusiveFixture)) func(*exclusiveFixture) {
		return func(e *exclusiveFixture) { e.aheadOfFirst("put", jobFenceKey, func() { f(e) }) }
	}
	for name, c := range map[string]struct {
		owner  int64
		prefix string
		other  func(*exclusiveFixture)
		want   error
		swaps  int
		owns   string
	}{
		"before its first owner, no prefix is safe": {0, "out/", on("out/", 0), engine.ErrScopeMismatch, 0, "out/"},
		"after that, its own are":                   {1, "out/", on("out/", 0), nil, 0, "out/"},
		"and need no right to list":                 {1, "out/", func(e *exclusiveFixture) { e.denyUnder("list", "") }, nil, 0, "out/"},
		"but a new one is not":                      {1, "new/", on("new/", 0), engine.ErrScopeMismatch, 0, "out/"},
		"a damaged fence may own anything":          {1, "new/", damaged, engine.ErrCorruptRecord, 0, "out/"},
		"a prefix is given back to a late rival":    {1, "new/", meanwhile(on("new/", 1)), engine.ErrScopeMismatch, 2, "out/"},
		"and to a late damaged one":                 {1, "new/", meanwhile(damaged), engine.ErrCorruptRecord, 2, "out/"},
		"but not if the first claim will look":      {0, "new/", meanwhile(on("new/", 1)), engine.ErrScopeMismatch, 1, "new/ out/"},
		"it is given back once if answers are lost": {1, "new/", func(e *exclusiveFixture) {
			meanwhile(on("new/", 1))(e)
			e.store.After = func(string, string) error { return errNoAnswer }
		}, engine.ErrScopeMismatch, 2, "out/"},
		"a failure to give it back is reported": {1, "new/", func(e *exclusiveFixture) {
			e.store.After = func(string, string) error { on("new/", 1)(e); e.denyUnder("put", ""); return nil }
		}, engine.ErrDenied, 2, "new/ out/"},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			e.plantScope("job", c.owner, "out/")
			c.other(e)
			e.is(e.makeScope("job", c.prefix), c.want)
			e.deeplyEqual(e.store.Puts, c.swaps)
			e.deeplyEqual(strings.ReplaceAll(strings.Join(e.fence().Owns, " "), "s3://mem/", ""), c.owns)
		})
	}
	withoutScopes(t, "a creation looks twice for rivals; a repeat looks once, and not for traces", func(e *exclusiveFixture) {
		g := e.guard(&engine.Options{Root: "team"})
		o := owningFolders("out/")
		repeat := func() {
			_, err := g.MakeExclusive(e.Context(), "job", o)
			e.is(err, nil)
		}
		e.deeplyEqual(e.sortedRequests("team/"+allFences, repeat), []string{"get job.json", "head job.json", "head job.json", "list", "list", "put job.json"})
		_, err := g.Claim(e.Context(), e.scopeToken(jobIssuerID, "job", 1, g.Home()), nil)
		e.is(err, nil)
		e.deeplyEqual(e.sortedRequests("team/", repeat), []string{"get " + jobFenceKey, "list " + allFences})
		e.deeplyEqual(len(e.sortedRequests("out/", repeat)), 0)
	})
}

// A converted fence has a number from the start, so no first claim looks for overlaps.
func TestRepeatedConversionStillMeetsItsRival(t *testing.T) {
	withoutScopes(t, "that got an owner during the first try", func(e *exclusiveFixture) {
		e.aheadOfFirst("put", jobFenceKey, func() {
			e.is(e.makeScope("rival", "out/"), nil)
			e.is(e.claimScope("rival", 1), nil)
		})
		o := owningFolders("out/")
		o.Number = 7
		convert := func() error {
			_, err := e.guard(nil).MakeExclusive(e.Context(), "job", o)
			return err
		}
		e.is(convert(), engine.ErrScopeMismatch)
		e.deeplyEqual(e.fence().Owns, o.Owns)
		e.is(convert(), engine.ErrScopeMismatch)
		e.leave("rival")
		e.is(convert(), nil)
	})
}

func TestClaimedScopeGainsAPrefixBesideItsOwn(t *testing.T) {
	withoutScopes(t, "at first", func(e *exclusiveFixture) {
		e.is(e.makeScope("job", "out/"), nil)
		e.is(e.claimScope("job", 1), nil)
		e.is(e.makeScope("job", "out/", "second/"), nil)
		e.deeplyEqual(e.fence().Owns, owningFolders("out/", "second/").Owns)
	})
}

func TestUnconvertedScopeThatBecameExclusive(t *testing.T) {
	converted := func(name string, f func(e *exclusiveFixture)) {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			plantUnconverted(e.store, e.oldToken(5))
			plantTombstone(e.store, e.oldToken(5), "out/k")
			e.is(e.makeScope("many", "out/"), nil)
			f(e)
		})
	}
	converted("waits for the writers that only its fence shows", func(e *exclusiveFixture) {
		e.takes(285*time.Second, 287*time.Second, func() { e.is(e.claimScope("many", 6), nil) })
	})
	converted("gives up its tombstones when it is left", func(e *exclusiveFixture) {
		removed, err := e.leave("many").Remove(e.Context(), "out/k")
		e.is(err, nil)
		e.deeplyEqual(removed, true)
		e.holds("out/k", "absent")
	})
}

// Token 5 rebuilds the fence of "job", which owns out/ and has the owner 3.
func TestRebuildFenceOutcomes(t *testing.T) {
	lost := func(e *exclusiveFixture) { e.store.Remove(jobFenceKey) }
	answerLost := func(e *exclusiveFixture, then func()) {
		e.store.After = func(string, string) error { e.store.After = nil; then(); return errNoAnswer }
	}
	for name, c := range map[string]struct {
		arrange func(e *exclusiveFixture)
		owns    []string
		want    error
		swaps   int
	}{
		"an intact fence names the prefixes": {func(*exclusiveFixture) {}, nil, nil, 1},
		"a lost one does not":                {lost, nil, engine.ErrInvalid, 0},
		"a bad prefix":                       {func(*exclusiveFixture) {}, []string{"../x"}, engine.ErrInvalid, 0},
		"an unreadable fence":                {func(e *exclusiveFixture) { e.denyUnder("get", jobFenceKey) }, nil, engine.ErrDenied, 0},
		"a newer release's fence": {func(e *exclusiveFixture) {
			e.editFence(func(fields map[string]any) { fields["s3fence_scope"] = 3 })
		}, []string{"out/"}, engine.ErrCorruptRecord, 0},
		"a higher number of another counter": {func(e *exclusiveFixture) {
			e.editFence(func(fields map[string]any) { fields["issuer"], fields["token"] = engine.IssuerID{2}.String(), 9 })
		}, nil, nil, 1},
		"a lost answer": {func(e *exclusiveFixture) { answerLost(e, func() {}) }, nil, nil, 1},
		"a lost answer, and then a newer owner": {func(e *exclusiveFixture) {
			answerLost(e, func() { e.plantScope("job", 6, "out/") })
		}, nil, engine.ErrStale, 1},
		"a rival without an owner": {func(e *exclusiveFixture) { lost(e); e.plantScope("rival", 0, "out/") }, []string{"out/"}, nil, 1},
		"a rival with an owner":    {func(e *exclusiveFixture) { lost(e); e.plantScope("rival", 1, "out/") }, []string{"out/"}, engine.ErrScopeMismatch, 0},
		"a rival that gets its owner meanwhile": {func(e *exclusiveFixture) {
			e.aheadOfFirst("put", jobFenceKey, func() { e.plantScope("rival", 1, "out/") })
		}, nil, engine.ErrScopeMismatch, 1},
		"a restored fence whose prefix has passed to a successor": {func(e *exclusiveFixture) {
			backup := e.store.Newest(jobFenceKey)
			e.plantScope("successor", 1, "out/")
			time.Sleep(time.Hour)
			e.store.Overwrite(jobFenceKey, string(backup.Body), backup.Metadata)
		}, []string{"logs/"}, engine.ErrScopeMismatch, 0},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			e.plantScope("job", 3, "out/")
			c.arrange(e)
			puts := e.store.Puts
			f, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), owningFolders(c.owns...).Owns)
			e.is(err, c.want)
			if e.deeplyEqual(e.store.Puts-puts, c.swaps); err == nil {
				e.deeplyEqual([]any{f.Issuer, f.Number, f.Owns}, []any{jobIssuerID, int64(5), []string{"s3://mem/out/"}})
			}
		})
	}
}

func TestRebuildFenceNeedsAFreshExclusiveToken(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(e.claimScope("job", 3), nil)
		_, err := e.guard(nil).RebuildFence(e.Context(), e.scopeToken(jobIssuerID, "job", 5, ""), nil)
		e.is(err, engine.ErrInvalid)
		for _, n := range []int64{2, 3} {
			_, err = e.guard(nil).RebuildFence(e.Context(), e.token(n), nil)
			e.refusedWhole(err, engine.Refusal{
				Reason: engine.ErrStale, Key: jobFenceKey, URL: e.store.URL(jobFenceKey), Claim: e.fence().Claim(),
				Offered: engine.Record{Issuer: jobIssuerID, Scope: "job", Number: n, Sequence: 1, State: engine.Live},
				Cures:   []engine.Cure{{Kind: engine.CureReconcile, Scope: "job"}},
			})
		}
	})
}

// The permit for a long upload outlasts the wait that a rebuild imposes by itself.
func TestRebuildFenceKeepsALongerWait(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.editFence(func(fields map[string]any) {
			fields["token"], fields["permits"] = 3, []engine.Permit{{Holder: "uploader", Until: time.Now().Add(15 * time.Minute)}}
		})
		f, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), nil)
		e.is(err, nil)
		e.deeplyEqual(time.Until(f.Quiet), 15*time.Minute+135*time.Second)
	})
}

func TestRebuildFenceDropsAWaitThatIsDatedAhead(t *testing.T) {
	for _, field := range []string{"quiet", "shared_until"} {
		withoutScopes(t, field, func(e *exclusiveFixture) {
			e.plantScope("job", 3, "out/")
			e.editFence(func(fields map[string]any) { fields[field] = time.Now().Add(48 * time.Hour) })
			e.is(e.claimScope("job", 4), engine.ErrCorruptRecord)
			_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), nil)
			e.is(err, nil)
			e.takes(time.Minute, 5*time.Minute, func() { e.is(e.claimScope("job", 6), nil) })
		})
	}
}

func TestRebuildFenceOfAURLWithAWiderFolder(t *testing.T) {
	withoutScopes(t, "is only for leaving", func(e *exclusiveFixture) {
		rebuild := func(n int64) error {
			_, err := e.guard(nil).RebuildFence(e.Context(), e.scopeToken(jobIssuerID, scopeOfFolder("out/a/"), n, memHome), owningFolders("out/").Owns)
			return err
		}
		e.is(rebuild(5), engine.ErrInvalid)
		e.is(rebuild(math.MaxInt64), nil)
	})
}

func TestMakeExclusiveGivesBackOnlyWhatItAdded(t *testing.T) {
	withoutScopes(t, "after a first claim came between", func(e *exclusiveFixture) {
		e.plantScope("job", 0, "logs/", "out/")
		e.aheadOfFirst("put", jobFenceKey, func() {
			e.plantScope("job", 1, "logs/", "out/")
			e.store.After = func(string, string) error { e.store.After = nil; e.plantScope("rival", 1, "new/"); return nil }
		})
		e.is(e.makeScope("job", "out/", "new/"), engine.ErrScopeMismatch)
		e.deeplyEqual(e.fence().Owns, owningFolders("logs/", "out/").Owns)
	})
}

func TestRebuildFenceLimitsThePrefixes(t *testing.T) {
	withoutScopes(t, "to 100", func(e *exclusiveFixture) {
		var many []string
		for i := range 101 {
			many = append(many, fmt.Sprint("s3://other/", i))
		}
		_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), many)
		e.is(err, engine.ErrInvalid)
		e.deeplyEqual(e.store.Puts, 0)
	})
}

func TestWarmGuardForgetsAPrefixThatARebuildLeftOut(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		warm := e.guard(nil)
		e.claimEnds(warm, 3, false, engine.Claimed)
		e.store.Remove(jobFenceKey)
		_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), owningFolders("new/").Owns)
		e.is(err, nil)
		e.putEnds(warm, 6, "out/k", engine.ErrScopeMismatch)
	})
}

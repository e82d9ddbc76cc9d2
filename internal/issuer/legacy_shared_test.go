package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// unconverted gives the world the scope "uploads" as 0.18.0 has left it, with the claims 3 and 4 in its two buckets.
// It returns the scope's ten tokens by their numbers.
func (w *world) unconverted() []engine.Token {
	w.Helper()
	old := oldTokens(w.T, w.open(), "uploads", 10)
	putOldClaim(w.T, w.store(one), old[3])
	putOldClaim(w.T, w.store(two), old[4])
	putOldObject(w.T, w.store(one), "out/live", old[5])
	putTombstone(w.T, w.store(one), "out/again", old[6])
	putTombstone(w.T, w.store(one), "out/early", old[2]) // below the floor
	putTombstone(w.T, w.store(one), "outside", old[7])
	putTombstone(w.T, w.store(two), "gone", old[8])
	return old
}

// isConverted checks the scope of [world.unconverted].
func (w *world) isConverted(old []engine.Token) {
	w.Helper()
	w.has("out/live", "outside")
	if c := w.counter("uploads"); !c.Shared || c.Home != "s3://one-bucket/" || c.Issuer != old[1].Issuer() || c.Number < 10 {
		w.Errorf("the counter is %+v", c)
	}
	w.puts(old[3], one, "out/new", engine.ErrStale)
	w.puts(old[4], one, "out/new", nil)
	w.puts(old[4], one, "out/live", engine.ErrStale)
	w.puts(old[5], one, "out/again", engine.ErrStale)
	w.puts(old[7], two, "gone", engine.ErrStale)
	w.puts(old[9], two, "gone", nil)

	signpost, err := w.guard(two).Stat(w.Context(), engine.ScopeFenceKey("", "uploads"))
	if err != nil || signpost.Record.Issuer == old[1].Issuer() {
		w.Errorf("the old fence of the second bucket still admits old tokens: %+v, %v", signpost.Record, err)
	}
}

func TestInitSharedConverts(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		old := w.unconverted()
		w.puts(old[10], one, "out/new", engine.ErrUnconverted)

		unconfirmed, declined, dry := w.options(out, wholeTwo), w.options(out, wholeTwo), w.options(out, wholeTwo)
		unconfirmed.Confirm = nil
		declined.Confirm = func(context.Context, issuer.SharedScope) error { return errDown }
		dry.DryRun, dry.Confirm = true, declined.Confirm
		w.changesNothing(func() {
			if _, err := w.init("uploads", unconfirmed); !errors.Is(err, engine.ErrInvalid) {
				w.Errorf("without Confirm: %v", err)
			}
			if _, err := w.init("uploads", declined); !errors.Is(err, errDown) {
				w.Errorf("declined: %v", err)
			}
			if plan, err := w.init("uploads", dry); err != nil || !plan.Converted || plan.Tombstones != 3 {
				w.Errorf("the dry run: %+v, %v", plan, err)
			}
		})

		begun := time.Now()
		made := w.mustInit("uploads", out, wholeTwo)
		if !made.Converted || made.Created || made.Tombstones != 3 || made.Fence.Number != 4 || time.Since(begun) < 285*time.Second {
			w.Fatalf("%+v with the floor %d after %v", made, made.Fence.Number, time.Since(begun))
		}
		w.changesNothing(func() {
			if again, err := w.init("uploads", unconfirmed); err != nil || again.Converted || again.Tombstones != 0 {
				w.Errorf("repeated: %+v, %v", again, err)
			}
		})
		w.isConverted(old)
		if tok := w.issue("uploads"); tok.Number() != 11 {
			w.Errorf("the next token is %d", tok.Number())
		}
	})
}

// The process is killed just before, and just after, each change that it makes. If workers can write by then, they delete
// a key that had a tombstone. Repeating the conversion finishes it, and lowers no mark.
func TestConversionIsKilledAtEachStep(t *testing.T) {
	eachIssuer(t, func(t *testing.T, inWorld func(func(*world))) {
		writable := 0
		for n, killed := 2, true; killed; n++ {
			inWorld(func(w *world) {
				old := w.unconverted()
				var at string
				if at, killed = w.convertUntilKilled(n/2, n%2 == 1); !killed {
					w.isConverted(old)
					return
				}
				defer func() {
					if w.Failed() {
						w.Logf("it was killed %s", at)
					}
				}()

				between, err := w.guard(one).Issue(w.Context(), w.open(), "uploads")
				if err == nil {
					writable++
					w.deletes(w.issue("uploads"), one, "out/again")
				} else {
					w.puts(old[10], one, "out/new", engine.ErrIssuerRefuses)
				}

				if made := w.mustInit("uploads", out, wholeTwo); made.Fence.Number != 4 {
					w.Errorf("the floor is %d", made.Fence.Number)
				}
				w.isConverted(old)
				if err == nil {
					w.puts(between, one, "out/again", engine.ErrStale)
				}
			})
		}
		if writable < 6 {
			t.Errorf("it was killed only %d times during the sweep", writable)
		}
	})
}

// convertUntilKilled converts the scope of [world.unconverted], and ends at its nth change, after or before that is applied.
func (w *world) convertUntilKilled(n int, applied bool) (at string, killed bool) {
	ctx, kill := context.WithCancel(w.Context())
	defer kill()
	var mu sync.Mutex
	w.onStep(func(what string, apply func() error) error {
		mu.Lock()
		n--
		left := n
		mu.Unlock()
		if left > 0 {
			return apply()
		}
		if left == 0 {
			at = fmt.Sprintf("at %s (applied: %t)", what, applied)
			if applied {
				_ = apply() // nobody gets the response
			}
			kill()
		}
		return context.Canceled
	})
	defer w.onStep(nil)

	_, err := issuer.InitShared(ctx, w.guard(one), w.open(), "uploads", w.options(out, wholeTwo))
	if ctx.Err() == nil {
		w.must(err)
	}
	return at, ctx.Err() != nil
}

// If the fence certainly was not written, the old release gets its counter back.
func TestRefusedConversionRestoresTheCounter(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		old := w.unconverted()
		before := w.counter("uploads")
		changed := false
		w.onStep(func(what string, apply func() error) error {
			if strings.HasSuffix(what, engine.ScopeFenceKey("", "uploads")) {
				changed = w.counter("uploads").Shared
				return engine.ErrDenied
			}
			return apply()
		})
		if _, err := w.init("uploads", w.options(out, wholeTwo)); !errors.Is(err, engine.ErrDenied) || !changed {
			w.Fatalf("%v; the counter had been changed: %t", err, changed)
		}
		w.onStep(nil)

		if after := w.counter("uploads"); after != before {
			w.Errorf("the counter was %+v, and is %+v", before, after)
		}
		if tok, err := w.open().Issue(w.Context(), "uploads"); err != nil || tok.Number() != 11 {
			w.Errorf("the next token: %v, %v", tok, err)
		}
		w.mustInit("uploads", out, wholeTwo)
		w.isConverted(old)
	})
}

// An old writer that was not ended claims the scope in one of its buckets, just before each change of the conversion.
// If its fence still admits that, the floor is not below the claim in the end.
func TestConversionCarriesALateClaim(t *testing.T) {
	for _, bucket := range []string{one, two} {
		eachIssuer(t, func(_ *testing.T, inWorld func(func(*world))) {
			for n, claimed := 1, true; claimed; n++ {
				inWorld(func(w *world) {
					old := w.unconverted()
					claimed = false
					steps := 0
					w.onStep(func(_ string, apply func() error) error {
						if steps++; steps == n {
							w.onStep(nil)
							fence, err := w.guard(bucket).Stat(w.Context(), engine.ScopeFenceKey("", "uploads"))
							w.must(err)
							if claimed = !engine.IsExclusiveFence(fence.Metadata) && fence.Record.Issuer == old[1].Issuer(); claimed {
								putOldClaim(w.T, w.store(bucket), old[9])
							}
						}
						return apply()
					})
					made, err := w.init("uploads", w.options(out, wholeTwo))
					if err != nil {
						made = w.mustInit("uploads", out, wholeTwo)
					}
					if claimed && made.Fence.Number != 9 {
						w.Errorf("after a claim in %s before step %d, the floor is %d; the first call got %v", bucket, n, made.Fence.Number, err)
					}
				})
			}
		})
	}
}

func TestConversionRefusesACounterThatWentBack(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		old := w.unconverted()
		ahead, err := engine.NewToken(old[1].Issuer(), "uploads", 11)
		w.must(err)
		putOldClaim(w.T, w.store(two), ahead)
		w.changesNothing(func() {
			if _, err := w.init("uploads", w.options(out, wholeTwo)); !errors.Is(err, engine.ErrIssuerRefuses) || !strings.Contains(err.Error(), "rolled back") {
				w.Error(err)
			}
		})
	})
}

// The objects of a scope that has no fence count as unfenced, so a new scope over them needs a confirmation.
func TestInitSharedAsksAboutOtherScopes(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		other := oldTokens(w.T, w.open(), "other", 2)
		putOldObject(w.T, w.store(one), "out/live", other[1])
		putTombstone(w.T, w.store(one), "out/gone", other[2])
		w.changesNothing(func() {
			if _, err := w.init("uploads", issuer.SharedOptions{Owns: []string{out}}); !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "scope other") {
				w.Errorf("without Confirm: %v", err)
			}
		})

		if made := w.mustInit("uploads", out); len(made.Others) != 1 || made.Tombstones != 1 {
			w.Errorf("%+v", made)
		}
		w.has("out/live")
		w.puts(w.issue("uploads"), one, "out/live", nil)
	})
}

func TestURLScopeRemovesAnotherScopesTombstones(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		other := oldTokens(w.T, w.open(), "other", 3)
		putOldObject(w.T, w.store(one), "out/live", other[1])
		putTombstone(w.T, w.store(one), "out/gone", other[2])
		if made := w.mustInit(scopename.Of(out), out); made.Tombstones != 1 {
			w.Errorf("%+v", made)
		}
		w.has("out/live")

		// This is what the audit advises for a tombstone that is left.
		putTombstone(w.T, w.store(one), "out/missed", other[3])
		_, err := w.guard(one).Delete(w.Context(), w.issue(out), "out/missed", &engine.DeleteOptions{Absent: true})
		w.must(err)
		w.has("out/live")
	})
}

func TestConversionUnderAnotherRootKeepsTheClaim(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		old := w.unconverted()
		o := w.guard(one).Options()
		o.Root = "meta/"
		made, err := issuer.InitShared(w.Context(), engine.New(w.store(one), &o), w.open(), "uploads", w.options(out))
		w.must(err)
		if made.Fence.Number != 3 {
			w.Errorf("the floor is %d", made.Fence.Number)
		}
		signpost, err := w.guard(one).Stat(w.Context(), engine.ScopeFenceKey("", "uploads"))
		if err != nil || signpost.Record.Issuer == old[1].Issuer() {
			w.Errorf("the old fence still admits old tokens: %+v, %v", signpost.Record, err)
		}
	})
}

func TestConversionIsFinishedForOmittedPrefixes(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		old := w.unconverted()
		fences := 0
		w.onStep(func(what string, apply func() error) error {
			if strings.HasPrefix(what, "put ") && strings.Contains(what, "/scopes/") {
				if fences++; fences > 1 {
					return engine.ErrDenied
				}
			}
			return apply()
		})
		if _, err := w.init("uploads", w.options(out, wholeTwo)); err == nil {
			w.Fatal("the conversion was not interrupted")
		}
		w.onStep(nil)
		w.mustInit("uploads", out)
		w.isConverted(old)
	})
}

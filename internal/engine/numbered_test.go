package engine_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A site is a bucket with the numbered scope "site".
type site struct {
	*exclusiveFixture
	owns []string
}

// onSite runs f in fake time.
func onSite(t *testing.T, f func(s site)) {
	synctest.Test(t, func(t *testing.T) {
		s := site{&exclusiveFixture{T: t, store: mems3.New()}, []string{"s3://mem/www/"}}
		if created, err := s.guard(nil).MakeNumbered(t.Context(), "site", s.owns...); !created || err != nil {
			t.Fatal(created, err)
		}
		f(s)
	})
}

// deploy claims a number in a process of its own, and writes it to a key.
func (s site) deploy(run, attempt int64) (engine.Token, error) {
	g, n := s.guard(nil), engine.Number{Run: run, Attempt: attempt}
	defer g.Release(s.Context())
	tok, _, err := g.ClaimNumber(s.Context(), "site", n, nil)
	if err == nil {
		_, err = g.Put(s.Context(), tok, "www/index", engine.Bytes([]byte(n.String())), nil)
	}
	return tok, err
}

func (s site) deploys(run, attempt int64, want error) engine.Token {
	s.Helper()
	tok, err := s.deploy(run, attempt)
	if s.is(err, want); tok.IsZero() != (want != nil) {
		s.Fatalf("got the token %q with %v", tok, err)
	}
	return tok
}

func TestNumbersAreOrderedAsPairs(t *testing.T) {
	onSite(t, func(s site) {
		s.deploys(41, 9, nil)
		old := s.deploys(41, 10, nil)
		s.deploys(100, 0, nil)
		before := len(s.store.Written(siteFence))
		s.deploys(41, 11, engine.ErrStale)
		s.deploys(100, 0, engine.ErrReplayed)
		s.deploys(0, 1, engine.ErrMalformedToken)
		if created, err := s.guard(nil).MakeNumbered(s.Context(), "site", s.owns...); created || err != nil {
			s.Error(created, err)
		}
		if s.holds("www/index", "100"); len(s.store.Written(siteFence)) != before {
			s.Error("the fence was written")
		}

		_, err := s.guard(nil).Put(s.Context(), old, "www/new", engine.Bytes(nil), nil)
		r, ok := errors.AsType[*engine.Refusal](err)
		if !ok || !strings.Contains(r.Error(), "stale token 41.10 ") || !strings.HasSuffix(r.Error(), "claimed with 100") {
			s.Fatal(err)
		}
		if len(r.Cures) != 1 || !strings.Contains(r.Cures[0].String(), "do not retry") {
			s.Error(r.Cures)
		}
	})
}

// A competitor claims the same number between our reading of the fence and our request.
func TestNumberRace(t *testing.T) {
	for name, answer := range map[string]error{"answered": nil, "unanswered": errNoAnswer} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s site) {
				s.store.Before = func(op, key string) error {
					if op != "put" || key != siteFence {
						return nil
					}
					s.store.Before = nil
					s.deploys(7, 1, nil)
					return answer
				}
				s.deploys(7, 1, engine.ErrReplayed)
			})
		})
	}
}

func TestNumberWithLostAnswer(t *testing.T) {
	onSite(t, func(s site) {
		s.store.After = func(op, key string) error {
			if op != "put" || key != siteFence {
				return nil
			}
			s.store.After = nil
			return errNoAnswer
		}
		if s.deploys(7, 1, nil); s.store.After != nil {
			s.Error("no answer was lost")
		}
	})
}

func TestNumberDryRun(t *testing.T) {
	onSite(t, func(s site) {
		dry := func(run int64, want error) {
			_, _, err := s.guard(nil).ClaimNumber(s.Context(), "site", engine.Number{Run: run}, &engine.ClaimOptions{DryRun: true})
			s.is(err, want)
		}
		dry(7, nil)
		s.deploys(7, 0, nil)
		dry(7, engine.ErrReplayed)
		dry(6, engine.ErrStale)
	})
}

func TestNumberWaitsForFormerOwner(t *testing.T) {
	onSite(t, func(s site) {
		dead := s.guard(nil)
		tok, _, err := dead.ClaimNumber(s.Context(), "site", engine.Number{Run: 41, Attempt: 2}, nil)
		s.is(err, nil)
		_, err = dead.Put(s.Context(), tok, "www/index", engine.Bytes(nil), nil)
		s.is(err, nil)
		tok, _, err = s.guard(&engine.Options{NoWait: true}).ClaimNumber(s.Context(), "site", engine.Number{Run: 42}, nil)

		if s.is(err, engine.ErrLeaseHeld); tok.Label() != "42" || !strings.Contains(err.Error(), "token 41.2 ") {
			s.Fatal(tok, err)
		}
		s.takes(0, 0, func() { s.deploys(42, 0, engine.ErrReplayed) })
		s.takes(time.Second, 3*time.Second, func() { _, err = s.guard(nil).Claim(s.Context(), tok, nil) })
		s.is(err, nil)
	})
}

func TestOneSourceOfNumbers(t *testing.T) {
	onSite(t, func(s site) {
		g, ctx := s.guard(nil), s.Context()
		_, err := g.Issue(ctx, nil, "site") // the counter is not asked
		s.is(err, engine.ErrMissingToken)
		_, err = g.MakeExclusive(ctx, "site", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/www/"}})
		s.is(err, engine.ErrIssuerMismatch)

		_, _, err = g.ClaimNumber(ctx, "job", engine.Number{Run: 1}, nil)
		s.is(err, engine.ErrIssuerRefuses)
		_, err = g.MakeExclusive(ctx, "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/out/"}})
		s.is(err, nil)
		_, _, err = g.ClaimNumber(ctx, "job", engine.Number{Run: 1}, nil)
		s.is(err, engine.ErrIssuerMismatch)
		_, err = g.MakeNumbered(ctx, "job")
		s.is(err, engine.ErrIssuerMismatch)
	})
}

func TestProfileToken(t *testing.T) {
	e := &exclusiveFixture{T: t, store: mems3.New()}
	g, p := e.guard(nil), engine.Profile{Endpoint: "mem", Bucket: "mem", Pass: true, Probe: 1}
	for _, want := range []bool{false, true, true} {
		tok, saved, err := g.ProfileToken(t.Context(), "")
		if saved != want || err != nil {
			t.Fatal(saved, err)
		}
		_, err = g.SaveProfile(t.Context(), tok, "", p)
		e.is(err, nil)
	}
	counted, _ := engine.NewToken(jobIssuerID, engine.ProfileScope, 1)
	_, err := g.SaveProfile(t.Context(), counted, "team", p)
	e.is(err, nil)
	if tok, saved, err := g.ProfileToken(t.Context(), "team"); !tok.IsZero() || !saved || err != nil {
		t.Error(tok, saved, err)
	}
}

func TestNumbersAtTheirLimits(t *testing.T) {
	e, now := &exclusiveFixture{T: t}, time.Unix(1_800_000_000, 0) // 2027-01-15 08:00:00
	for text, want := range map[string]error{
		"1799913599": nil, "1799913600": engine.ErrMalformedToken, "1800086400": engine.ErrMalformedToken, "1800086401": nil,
		"20270116080000": engine.ErrMalformedToken, "20270116080001": nil,
	} {
		if _, err := guard.ParseNumber(text, now); !errors.Is(err, want) {
			t.Errorf("%s, a day from now: got %v, want %v", text, err, want)
		}
	}
	_, err := guard.ParseNumber("41", time.Time{})
	e.is(err, nil)
	_, err = engine.Number{Run: 41, Attempt: -1}.Token("site", "")
	e.is(err, engine.ErrMalformedToken)
	_, err = engine.Number{Run: 41}.Token("a site", "")
	e.is(err, engine.ErrInvalid)
	// The first integer above all Numbers is shown as it is.
	e.deeplyEqual(engine.NumberedIssuer().Label(9e18), "9000000000000000000")
}

func TestNumberedScopeNeedsAPrefix(t *testing.T) {
	withoutScopes(t, "a new one", func(e *exclusiveFixture) {
		e.is(errorOf(e.guard(nil).MakeNumbered(e.Context(), "site")), engine.ErrInvalid)
		e.holds(siteFence, "absent")
	})
	withoutScopes(t, "an unconverted one", func(e *exclusiveFixture) {
		plantUnconverted(e.store, e.scopeToken(engine.NumberedIssuer(), "site", 1, ""))
		for _, err := range []error{errorOf(e.guard(nil).MakeNumbered(e.Context(), "site", memHome+"www/")), e.claimBuild(e.Context(), e.guard(nil), "site", 7)} {
			if e.is(err, engine.ErrUnconverted); !strings.Contains(err.Error(), "s3fence leave --scope site PREFIX") {
				e.Error(err)
			}
		}
	})
}

func TestClaimNumberExplainsItsRefusal(t *testing.T) {
	seven := engine.Record{Issuer: engine.NumberedIssuer(), Scope: "site", Number: 7e12, Sequence: 1, State: engine.Live}
	url := "s3://mem/" + siteFence
	refused := func(e *exclusiveFixture, g *engine.Guard) error {
		e.Helper()
		tok, res, err := g.ClaimNumber(e.Context(), "site", engine.Number{Run: 7}, nil)
		e.deeplyEqual(tok, engine.Token{})
		e.deeplyEqual(res, engine.Result{Key: siteFence, URL: url, Record: seven})
		return err
	}
	withoutScopes(t, "no scope", func(e *exclusiveFixture) {
		e.refusedWhole(refused(e, e.guard(nil)), engine.Refusal{Reason: engine.ErrIssuerRefuses, Key: siteFence, URL: url, Detail: "no numbered scope site"})
	})
	withoutScopes(t, "an unreadable fence", func(e *exclusiveFixture) {
		e.denyUnder("head", siteFence)
		e.is(refused(e, e.guard(nil)), engine.ErrDenied)
	})
	withoutScopes(t, "a counter's scope, until it is left", func(e *exclusiveFixture) {
		e.plantScope("site", 1, "www/")
		e.refusedWhole(refused(e, e.guard(nil)), engine.Refusal{Reason: engine.ErrIssuerMismatch, Key: siteFence, URL: url, Detail: "from a counter"})
		e.leave("site")
		e.is(refused(e, e.guard(nil)), engine.ErrIssuerRefuses)
	})
	withoutScopes(t, "a number that was used, even by the same Guard at the same moment", func(e *exclusiveFixture) {
		g := e.guard(nil)
		_, err := g.MakeNumbered(e.Context(), "site", "s3://mem/www/")
		e.is(err, nil)
		e.aheadOfFirst("list", allFences, func() { time.Sleep(time.Second) })
		first := make(chan error, 1)
		go func() {
			_, _, err := g.ClaimNumber(e.Context(), "site", engine.Number{Run: 7}, nil)
			first <- err
		}()
		time.Sleep(time.Millisecond) // it has read the fence, and looks for overlaps
		for range 2 {
			e.refusedWhole(refused(e, g), engine.Refusal{
				Reason: engine.ErrReplayed, Key: siteFence, URL: url, Offered: seven, Held: &seven, Detail: "higher attempt",
				Cures: []engine.Cure{{Kind: engine.CureOneRun, Scope: "site", Issuer: seven.Issuer, Fence: seven.Fence()}},
			})
		}
		e.is(<-first, nil)
		_, err = g.Issue(e.Context(), neverAsked{}, "site")
		e.refusedWhole(err, engine.Refusal{Reason: engine.ErrMissingToken, Key: siteFence, URL: url, Detail: "its own number"})
	})
}

// The number is used up by then, so its owner can only go on with the token.
func TestInterruptedClaimNumberReturnsItsToken(t *testing.T) {
	withoutScopes(t, "while it waits for a crashed owner", func(e *exclusiveFixture) {
		_, err := e.guard(nil).MakeNumbered(e.Context(), "job", "s3://mem/out/")
		e.is(err, nil)
		e.editFence(func(fields map[string]any) { fields["token"], fields["shared_until"] = int64(6e12), time.Now() })
		ctx, cancel := context.WithTimeout(e.Context(), time.Second)
		defer cancel()
		tok, _, err := e.guard(nil).ClaimNumber(ctx, "job", engine.Number{Run: 7}, nil)
		e.is(err, context.DeadlineExceeded)
		e.deeplyEqual(tok.Label(), "7")
	})
}

func TestProfileTokenIsTheNextNumber(t *testing.T) {
	withoutScopes(t, "if there is one, and the profile can be read", func(e *exclusiveFixture) {
		g := e.guard(nil)
		after := func(run int64) (engine.Token, error) {
			tok, err := engine.Number{Run: run}.Token(engine.ProfileScope, "")
			e.is(err, nil)
			_, err = g.SaveProfile(e.Context(), tok, "", engine.Profile{Endpoint: "mem", Bucket: "mem", Pass: true, Probe: 1})
			e.is(err, nil)
			tok, _, err = g.ProfileToken(e.Context(), "")
			return tok, err
		}
		tok, err := after(41)
		e.is(err, nil)
		e.deeplyEqual(tok.Label(), "42")
		_, err = after(99_999_999_999_999)
		e.is(err, engine.ErrMalformedToken)
		e.denyUnder("head", "")
		_, _, err = g.ProfileToken(e.Context(), "")
		e.is(err, engine.ErrDenied)
	})
}

// An onBegin is an Observer that is called before each operation.
type onBegin func()

func (f onBegin) Begin(ctx context.Context, _ engine.Operation) (context.Context, func(engine.Completion)) {
	f()
	return ctx, func(engine.Completion) {}
}

// Both calls read the fence before either claims, and neither may wait for the previous owner.
func TestOverlappingClaimsOfOneNumber(t *testing.T) {
	withoutScopes(t, "exclusive", func(e *exclusiveFixture) {
		previous := e.guard(nil)
		e.is(errorOf(previous.MakeNumbered(e.Context(), "site", memHome+"out/")), nil)
		tok, _, err := previous.ClaimNumber(e.Context(), "site", engine.Number{Run: 1}, nil)
		e.is(err, nil)
		e.is(errorOf(previous.Put(e.Context(), tok, "out/k", engine.Bytes(nil), nil)), nil)
		defer previous.Release(e.Context())

		var g *engine.Guard
		begun := false
		g = e.guard(&engine.Options{NoWait: true, Observer: onBegin(func() {
			if begun {
				return
			}
			begun = true
			first, _, err := g.ClaimNumber(e.Context(), "site", engine.Number{Run: 2}, nil)
			e.is(err, engine.ErrLeaseHeld)
			e.deeplyEqual(first.IsZero(), false)
		})})
		second, _, err := g.ClaimNumber(e.Context(), "site", engine.Number{Run: 2}, nil)
		e.is(err, engine.ErrReplayed)
		e.deeplyEqual(second.IsZero(), true)
	})
}

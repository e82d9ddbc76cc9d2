package engine_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A scope is claimed only on a store that is known to refuse expired creates and deletes. A
// profile that can't be read is asked for again.
func TestExclusiveClaimNeedsAProvenStore(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		const url = "s3://mem"
		refused := func(g *engine.Guard, detail string, cures ...engine.Cure) {
			t.Helper()
			_, err := g.Claim(e.Context(), e.token(1), nil)
			e.refusesAs(err, engine.Refusal{Reason: engine.ErrStoreUnsafe, URL: url, Detail: detail, Cures: cures})
		}
		refused(e.profiled(engine.Profile{Pass: true}), "its profile does not show",
			engine.Cure{Kind: engine.CureProve, URL: url})
		refused(e.profiled(engine.Profile{Pass: true, LimitedWritesFailed: []string{"late-delete"}}), "late-delete",
			engine.Cure{Kind: engine.CureOtherStore, URL: url})
		_, err := e.profiled(engine.Profile{LimitedWrites: true}).Claim(e.Context(), e.token(1), nil)
		e.is(err, engine.ErrStoreUnsafe)

		down := once("profile", 1, errNoAnswer)
		e.claimEnds(e.guard(&engine.Options{Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, LimitedWrites: true}, down("profile", "")
		}}), 1, false, engine.Claimed)
	})
}

func TestKeyOutsideTheScopeIsRefusedWithItsCure(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		res, err := e.putAs(e.guard(nil), 1, "in/k", engine.PutOptions{})
		e.refusesAs(err, engine.Refusal{
			Reason: engine.ErrScopeMismatch, Key: "in/k", URL: "s3://mem/in/k", Offered: res.Record, Detail: "s3://mem/out/",
			Cures: engine.OutsideCures(),
		})
	})
}

// Two creations that overlap may both have left a fence. A write then claims neither.
func TestFirstWriteLooksForARivalScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		obj, text := e.plain(jobFenceKey)
		e.store.Remove(jobFenceKey)
		_, err := e.guard(nil).MakeExclusive(e.Context(), "rival", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/out/deep"}})
		e.is(err, nil)
		e.overwrite(jobFenceKey, text, obj.Metadata)
		e.putEnds(e.guard(nil), 1, "out/k", engine.ErrScopeMismatch)
	})
}

// Every claim reads the fence once, so it notices a newer owner. A write relies on its permit.
func TestEveryClaimReadsTheFence(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimEnds(e.guard(nil), 1, false, engine.Claimed)
		g := e.guard(nil)
		for range 2 {
			e.asksFence(1, func() { e.claimEnds(g, 1, false, engine.AlreadyApplied) })
		}
		time.Sleep(time.Minute)
		e.asksFence(1, func() { e.putEnds(g, 1, "out/k", nil) }) // the permit's swap
		e.is(g.Release(e.Context()), nil)

		e.claimEnds(e.guard(nil), 2, false, engine.Claimed)
		_, err := g.Claim(e.Context(), e.token(1), nil)
		e.is(err, engine.ErrStale)
	})
}

// A dry run says what a claim would do, by a reading that is at most a second old. It fences out nobody.
func TestDryRunOfAnExclusiveClaim(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.crash(1, "a")
		g := e.guard(nil)
		if w := e.claimEnds(g, 2, true, engine.Claimed).Waiting; w == nil || w.For != 166*time.Second {
			t.Errorf("the next owner would wait for %+v", w)
		}
		if w := e.claimEnds(g, 1, true, engine.AlreadyApplied).Waiting; w != nil {
			t.Errorf("the owner would wait for %+v", w)
		}
		time.Sleep(time.Second)
		e.asksFence(0, func() { e.claimEnds(g, 1, true, engine.AlreadyApplied) })

		_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
		e.is(err, engine.ErrLeaseHeld)
		time.Sleep(time.Millisecond)
		if _, err := g.Claim(e.Context(), e.token(1), &engine.ClaimOptions{DryRun: true}); !errors.Is(err, engine.ErrStale) {
			t.Errorf("after a newer claim: %v", err)
		}
	})
}

func TestEntrySentinels(t *testing.T) {
	withoutScopes(t, "the store and the key", func(e *exclusiveFixture) {
		e.is(e.makeScope("job", "out/"), nil)
		tok := e.scopeToken(jobIssuerID, "job", 1, "s3://mem/")
		_, err := e.profiled(engine.Profile{Pass: true}).Claim(e.Context(), tok, nil)
		e.is(err, engine.ErrUnproven)
		_, err = e.profiled(engine.Profile{Pass: true, LimitedWritesFailed: []string{"late-delete"}}).Claim(e.Context(), tok, nil)
		e.is(err, engine.ErrStoreUnsafe)
		e.deeplyEqual(errors.Is(err, engine.ErrUnproven), false)
		_, err = e.guard(nil).Put(e.Context(), tok, "elsewhere", engine.Bytes(nil), nil)
		e.is(err, engine.ErrNotOwned)
	})
}

// A long wait for a previous owner is logged once, unless the caller has chosen where it is reported.
func TestExclusiveLongWaitIsLoggedByDefault(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for name, c := range map[string]struct {
		opts    engine.Options
		running bool
		want    int
	}{
		"default":   {want: 1},
		"hand-over": {running: true},
		"callback":  {opts: engine.Options{Waiting: func(engine.Waiting) {}}},
		"logger":    {opts: engine.Options{Logger: slog.New(slog.DiscardHandler)}},
	} {
		var said strings.Builder
		log.SetOutput(&said)
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			m := &mortal{Store: e.store}
			e.putEnds(engine.New(m, nil), 1, "out/k", nil)
			m.dead.Store(!c.running)
			e.putEnds(e.guard(&c.opts), 2, "out/k", nil)
		})
		if strings.Count(said.String(), "Guard.Release") != c.want {
			t.Errorf("%s: logged %q, want %d warnings", name, &said, c.want)
		}
	}
}

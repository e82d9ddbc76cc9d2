package guard_test

import (
	"math"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// Token 5 rebuilds the fence of "job", which owns out/ and has the owner 3.
func TestRebuildFenceOutcomes(t *testing.T) {
	lost := func(e *estate) { e.store.Remove(estateFence) }
	answerLost := func(e *estate, then func()) {
		e.store.After = func(string, string) error { e.store.After = nil; then(); return errNoAnswer }
	}
	for name, c := range map[string]struct {
		world func(e *estate)
		owns  []string
		want  error
		swaps int
	}{
		"an intact fence names the prefixes": {func(*estate) {}, nil, nil, 1},
		"a lost one does not":                {lost, nil, guard.ErrInvalid, 0},
		"a bad prefix":                       {func(*estate) {}, []string{"../x"}, guard.ErrInvalid, 0},
		"an unreadable fence":                {func(e *estate) { e.denyUnder("get", estateFence) }, nil, guard.ErrDenied, 0},
		"a newer release's fence": {func(e *estate) {
			e.editFence(func(fields map[string]any) { fields["s3fence_scope"] = 3 })
		}, []string{"out/"}, guard.ErrCorruptRecord, 0},
		"a higher number of another counter": {func(e *estate) {
			e.editFence(func(fields map[string]any) { fields["issuer"], fields["token"] = guard.IssuerID{2}.String(), 9 })
		}, nil, nil, 1},
		"a lost answer": {func(e *estate) { answerLost(e, func() {}) }, nil, nil, 1},
		"a lost answer, and then a newer owner": {func(e *estate) {
			answerLost(e, func() { e.plantScope("job", 6, "out/") })
		}, nil, guard.ErrStale, 1},
		"a rival without an owner": {func(e *estate) { lost(e); e.plantScope("rival", 0, "out/") }, []string{"out/"}, nil, 1},
		"a rival with an owner":    {func(e *estate) { lost(e); e.plantScope("rival", 1, "out/") }, []string{"out/"}, guard.ErrScopeMismatch, 0},
		"a rival that gets its owner meanwhile": {func(e *estate) {
			e.aheadOfFirst("put", estateFence, func() { e.plantScope("rival", 1, "out/") })
		}, nil, guard.ErrScopeMismatch, 1},
		"a restored fence whose prefix has passed to a successor": {func(e *estate) {
			backup := e.store.Newest(estateFence)
			e.plantScope("successor", 1, "out/")
			time.Sleep(time.Hour)
			e.store.Overwrite(estateFence, string(backup.Body), backup.Metadata)
		}, []string{"logs/"}, guard.ErrScopeMismatch, 0},
	} {
		withoutScopes(t, name, func(e *estate) {
			e.plantScope("job", 3, "out/")
			c.world(e)
			puts := e.store.Puts
			f, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), owningFolders(c.owns...).Owns)
			e.is(err, c.want)
			if e.deeplyEqual(e.store.Puts-puts, c.swaps); err == nil {
				e.deeplyEqual([]any{f.Issuer, f.Number, f.Owns}, []any{estateID, int64(5), []string{"s3://mem/out/"}})
			}
		})
	}
}

func TestRebuildFenceNeedsAFreshExclusiveToken(t *testing.T) {
	inEstate(t, func(e *estate) {
		e.is(e.claimScope("job", 3), nil)
		_, err := e.guard(nil).RebuildFence(e.Context(), e.scopeToken(estateID, "job", 5, ""), nil)
		e.is(err, guard.ErrInvalid)
		for _, n := range []int64{2, 3} {
			_, err = e.guard(nil).RebuildFence(e.Context(), e.token(n), nil)
			e.refusedWhole(err, guard.Refusal{
				Reason: guard.ErrStale, Key: estateFence, URL: e.store.URL(estateFence), Claim: e.fence().Claim(),
				Offered: guard.Record{Issuer: estateID, Scope: "job", Number: n, Sequence: 1, State: guard.Live},
				Cures:   []guard.Cure{{Kind: guard.CureReconcile, Scope: "job"}},
			})
		}
	})
}

// The permit for a long upload outlasts the wait that a rebuild imposes by itself.
func TestRebuildFenceKeepsALongerWait(t *testing.T) {
	inEstate(t, func(e *estate) {
		e.editFence(func(fields map[string]any) {
			fields["token"], fields["permits"] = 3, []guard.Permit{{Holder: "uploader", Until: time.Now().Add(15 * time.Minute)}}
		})
		f, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), nil)
		e.is(err, nil)
		e.deeplyEqual(time.Until(f.Quiet), 15*time.Minute+135*time.Second)
	})
}

func TestRebuildFenceDropsAWaitThatIsDatedAhead(t *testing.T) {
	for _, field := range []string{"quiet", "shared_until"} {
		withoutScopes(t, field, func(e *estate) {
			e.plantScope("job", 3, "out/")
			e.editFence(func(fields map[string]any) { fields[field] = time.Now().Add(48 * time.Hour) })
			e.is(e.claimScope("job", 4), guard.ErrCorruptRecord)
			_, err := e.guard(nil).RebuildFence(e.Context(), e.token(5), nil)
			e.is(err, nil)
			e.takes(time.Minute, 5*time.Minute, func() { e.is(e.claimScope("job", 6), nil) })
		})
	}
}

func TestRebuildFenceOfAURLWithAWiderFolder(t *testing.T) {
	withoutScopes(t, "is only for leaving", func(e *estate) {
		rebuild := func(n int64) error {
			_, err := e.guard(nil).RebuildFence(e.Context(), e.scopeToken(estateID, scopeOfFolder("out/a/"), n, memHome), owningFolders("out/").Owns)
			return err
		}
		e.is(rebuild(5), guard.ErrInvalid)
		e.is(rebuild(math.MaxInt64), nil)
	})
}

package engine_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestTracesOfLostFences(t *testing.T) {
	withoutScopes(t, "are lists of owners without a fence", func(e *exclusiveFixture) {
		above, own, below := scopeOfFolder("a/"), scopeOfFolder("a/b/"), scopeOfFolder("a/b/c/")
		for _, scope := range []string{scopeOfFolder(""), above, own, below, scopeOfFolder("z/"), "kept", "lost"} {
			e.plantOwnerList(scope, 7)
		}
		for _, scope := range []string{above, below, scopeOfFolder("z/"), "lost"} {
			e.store.Remove(engine.ScopeFenceKey("", scope))
		}
		e.store.SetMetadata(engine.ScopeFenceKey("", own), engine.RecordKey, "damaged, but not lost")
		e.store.Overwrite(".s3fence/claims/unreadable.json", "damaged", nil)
		e.denyUnder("head", ".s3fence/claims/kept") // the listing shows its fence
		var want []string
		for _, trace := range [][2]string{{above, "7"}, {"lost", "7"}, {"unreadable", "0"}, {below, "7"}} {
			want = append(want, trace[0]+" "+trace[1]+" in .s3fence/claims/"+trace[0]+".json")
		}
		e.deeplyEqual(e.tracesUnder("s3://mem/a/b/"), want)
		e.plantRecord("a/b/k", "lost", 7, engine.Live)
		stopsWhenTold(e, e.guard(nil).Traces(e.Context(), "s3://mem/a/b/"))
	})
}

func TestTracesInObjects(t *testing.T) {
	for _, listsMetadata := range []bool{false, true} {
		withoutScopes(t, fmt.Sprint("are their fence records, listed: ", listsMetadata), func(e *exclusiveFixture) {
			e.store.Overwrite("out/1-plain", "", nil)
			e.store.Overwrite("out/2-damaged", "", map[string]string{engine.RecordKey: "damaged"})
			e.plantRecord("out/3-live", "job", 3, engine.Live)
			e.plantRecord("out/4-deleted", "other", 4, engine.Deleted)
			e.plantRecord("outside", "job", 5, engine.Live)
			if e.store.ListsMetadata = listsMetadata; listsMetadata {
				e.denyUnder("head", "out/")
			} else {
				e.store.Overwrite("out/0-vanishes", "", nil)
				e.aheadOfFirst("head", "out/0-vanishes", func() { e.store.Remove("out/0-vanishes") })
			}
			e.deeplyEqual(e.tracesUnder("s3://mem/out/"), []string{"job 3 in out/3-live", "other 4 in out/4-deleted"})
			stopsWhenTold(e, e.guard(nil).Traces(e.Context(), "s3://mem/out/"))
		})
	}
	withoutScopes(t, "are sought in the first 1,000, or the newest 64 of them", func(e *exclusiveFixture) {
		var want []string
		for i := range int64(1001) {
			time.Sleep(time.Second)
			e.plantRecord(fmt.Sprint("out/", 1000+i), "job", 1+i, engine.Live)
			want = append(want, fmt.Sprint("job ", 1+i, " in out/", 1000+i))
		}
		e.store.ListsMetadata = true
		e.deeplyEqual(e.tracesUnder("s3://mem/out/"), want[:1000])
		e.store.ListsMetadata = false
		slices.Reverse(want)
		e.deeplyEqual(e.tracesUnder("s3://mem/out/"), want[1:65])
		stopsWhenTold(e, e.guard(nil).Traces(e.Context(), "s3://mem/out/"))
	})
	withoutScopes(t, "include the object that is named like the prefix, if the role may read it", func(e *exclusiveFixture) {
		e.plantRecord("out", "job", 3, engine.Live)
		e.plantRecord("out/k", "job", 2, engine.Live)
		e.deeplyEqual(e.tracesUnder("s3://mem/out/"), []string{"job 3 in out", "job 2 in out/k"})
		stopsWhenTold(e, e.guard(nil).Traces(e.Context(), "s3://mem/out/"))
		e.store.Remove("out/k")
		e.denyUnder("head", "out")
		e.deeplyEqual(len(e.tracesUnder("s3://mem/out/")), 0)
	})
	withoutScopes(t, "are sought only in the Guard's bucket", func(e *exclusiveFixture) {
		e.deeplyEqual(e.tracesUnder("s3://other/out/"), []string{"invalid"})
		_, err := e.guard(&engine.Options{OpenBucket: noOtherBucket}).MakeExclusive(e.Context(), "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://other/out/"}})
		e.is(err, nil)
	})
}

func TestAnErrorIsNotTakenForNoTrace(t *testing.T) {
	for _, denied := range [][2]string{
		{"list", allFences}, {"head", ".s3fence/claims/"}, {"head", allFences}, {"list", "out/"}, {"head", "out/"},
	} {
		withoutScopes(t, denied[0]+" "+denied[1], func(e *exclusiveFixture) {
			e.plantRecord("out/k", "other", 1, engine.Live)
			if denied == [2]string{"list", allFences} { // the fences are listed only if there is a list of owners
				e.plantOwnerList("other", 1)
				e.store.Puts = 0
			}
			e.denyUnder(denied[0], denied[1])
			e.deeplyEqual(e.tracesUnder("s3://mem/out/"), []string{"access-denied"})
			e.is(e.makeScope("job", "out/"), engine.ErrDenied)
			e.deeplyEqual(e.store.Puts, 0)
		})
	}
}

// Only a denial excuses the object that is named like the prefix.
func TestFailedLookAtTheNamesakeIsNotTakenForNoTrace(t *testing.T) {
	withoutScopes(t, "no scope is made", func(e *exclusiveFixture) {
		e.plantRecord("out", "job", 3, engine.Live)
		e.store.Before = func(op, key string) error {
			if op == "head" && key == "out" {
				return errNoAnswer
			}
			return nil
		}
		e.is(e.makeScope("job", "out/"), errNoAnswer)
		e.deeplyEqual(e.store.Puts, 0)
	})
}

// The refusal has the highest number that was found, which the rebuilt fence must exceed.
func TestScopeWithTracesIsNotMadeAnew(t *testing.T) {
	for name, c := range map[string]struct {
		shownBy string
		leave   func(e *exclusiveFixture) (highest *engine.Record)
	}{
		"a delete marker": {jobFenceKey, func(e *exclusiveFixture) *engine.Record {
			e.store.Bucket.Versioning = engine.VersioningOn
			e.store.Remove(jobFenceKey)
			return nil
		}},
		"a list of owners": {".s3fence/claims/job.json", func(e *exclusiveFixture) *engine.Record {
			e.plantOwnerList("job", 7)
			e.store.Remove(jobFenceKey)
			e.plantRecord("out/k", "job", 7, engine.Live)
			return &engine.Record{Issuer: jobIssuerID, Scope: "job", Number: 7, Sequence: 1}
		}},
		"fence records": {"out/b", func(e *exclusiveFixture) *engine.Record {
			e.plantRecord("out/a", "job", 3, engine.Live)
			e.plantRecord("out/c", "job", 5, engine.Live)
			e.plantRecord("out/d", "other", 20, engine.Live)
			return e.plantRecord("out/b", "job", 9, engine.Live)
		}},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			highest, url := c.leave(e), e.store.URL(jobFenceKey)
			cure := engine.Cure{Kind: engine.CureRebuildFence, Scope: "job", URL: url}
			if highest != nil {
				cure.Issuer, cure.Fence = jobIssuerID, highest.Fence()
			}
			e.refusedWhole(e.makeScope("job", "out/"), engine.Refusal{
				Reason: engine.ErrFenceLost, Key: jobFenceKey, URL: url, Held: highest, Detail: e.store.URL(c.shownBy), Cures: []engine.Cure{cure},
			})
		})
	}
}

func TestTracesInAListingWithoutMetadata(t *testing.T) {
	withoutScopes(t, "the newest come first, and an error ends them", func(e *exclusiveFixture) {
		for i := range int64(3) {
			time.Sleep(time.Second)
			e.plantRecord(fmt.Sprint("out/", i), "job", 1+i, engine.Live)
		}
		e.denyUnder("head", "out/1")
		e.deeplyEqual(e.tracesUnder("s3://mem/out/"), []string{"job 3 in out/2", "access-denied"})
	})
}

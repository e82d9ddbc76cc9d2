package engine_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

var tooDeep = strings.Repeat("deep/", 30)

func TestCachedSiblingStillOverlapsItsParent(t *testing.T) {
	withoutScopes(t, "with and without its fence", func(e *exclusiveFixture) {
		engine.ForgetSiblings()
		sibling := scopeOfFolder(tooDeep + "a/b/")
		e.plantOwnerList(sibling, 1)
		e.plantScope(sibling, 1, tooDeep+"a/b/")
		for _, want := range []int{1, 0} {
			reads := e.sortedRequests(allFences+sibling, func() {
				e.deeplyEqual(e.scopesOverlapping(e.guard(nil), memHome+tooDeep+"c/"), []string(nil))
			})
			e.deeplyEqual(len(reads), want)
		}
		e.is(e.makeScope("job", tooDeep+"c/", tooDeep+"a/"), engine.ErrScopeMismatch)
		e.store.Remove(engine.ScopeFenceKey("", sibling))
		e.deeplyEqual(e.tracesUnder(memHome+tooDeep+"a/"), []string{sibling + " 1 in .s3fence/claims/" + sibling + ".json"})
	})
}

func TestHundredsOfSiblingsCauseOneWarning(t *testing.T) {
	withoutScopes(t, "from 200 on", func(e *exclusiveFixture) {
		engine.ForgetSiblings()
		e.plantScope("named", 0, "elsewhere/") // it is read too, but is not a sibling
		for i, tt := range []struct{ siblings, warnings int }{{199, 0}, {200, 1}, {200, 0}} {
			parent := fmt.Sprint(i, "/", tooDeep)
			for n := range tt.siblings {
				prefix := fmt.Sprint(parent, n, "/")
				_, err := e.store.Put(e.Context(), engine.ScopeFenceKey("", scopeOfFolder(prefix)), engine.FenceOfURL(memHome+prefix))
				e.is(err, nil)
			}
			var logged strings.Builder
			e.scopesOverlapping(e.guard(&engine.Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))}), memHome+parent+"new/")
			e.deeplyEqual(strings.Count(logged.String(), "hundreds of sibling scopes"), tt.warnings)
			e.deeplyEqual(strings.Count(logged.String(), "url="+memHome+parent+"new/"), tt.warnings)
		}
	})
}

func TestTracesListTheFencesOnlyIfNeeded(t *testing.T) {
	withoutScopes(t, "and then only once", func(e *exclusiveFixture) {
		listings := func() int {
			requests := e.sortedRequests(allFences, func() { e.deeplyEqual(e.tracesUnder(memHome+"out/"), []string(nil)) })
			return strings.Count(strings.Join(requests, " "), "list")
		}
		e.deeplyEqual(listings(), 0)
		e.plantOwnerList("one", 1)
		e.plantOwnerList("two", 1)
		e.deeplyEqual(listings(), 3)
		e.denyUnder("list", ".s3fence/claims/")
		e.deeplyEqual(e.tracesUnder(memHome+"out/"), []string{"access-denied"})
	})
	withoutScopes(t, "an error among many scopes ends the search", func(e *exclusiveFixture) {
		e.denyUnder("head", ".s3fence/claims/")
		e.deeplyEqual(e.tracesUnder(memHome+tooDeep), []string{"access-denied"})
	})
}

func TestOrphansOfSiblingScopesAreLookedUpConcurrently(t *testing.T) {
	asHeir(t, "and each scope only once", func(h *heir) {
		var keys []string
		for i := range 4 {
			scope := fmt.Sprint("old", i)
			h.plantScope(scope, 1, scope+"/")
			for _, key := range []string{"out/a-" + scope, "out/b-" + scope} {
				h.plantRecord(key, scope, 1, engine.Live)
				keys = append(keys, key)
			}
		}
		h.store.SwapBefore(func(op, key string) error {
			if op == "get" && strings.HasPrefix(key, allFences+"old") {
				time.Sleep(time.Second)
			}
			return nil
		})
		begun := time.Now()
		requests := h.sortedRequests(allFences+"old0", func() {
			var writes sync.WaitGroup
			for _, key := range keys {
				writes.Go(func() {
					if err := h.replace(h.Context(), key); err != nil {
						h.Error(err)
					}
				})
			}
			writes.Wait()
		})
		h.deeplyEqual(time.Since(begun), time.Second)
		h.deeplyEqual(requests, []string{"get .json", "head .json"})
	})
}

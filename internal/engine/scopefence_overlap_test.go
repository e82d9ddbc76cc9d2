package engine_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// oddlyNamedBucket has a name that no scope's name can hold.
type oddlyNamedBucket struct{ *mems3.Store }

func (oddlyNamedBucket) URL(key string) string { return "s3://my bucket/" + key }

func TestOverlappingScopes(t *testing.T) {
	withoutScopes(t, "above, named and below, without a request for other URLs", func(e *exclusiveFixture) {
		for _, folder := range []string{"a/", "a/b/", "a/b/c/", "a/b/e/", "a/beside/", "z/"} {
			e.plantScope(scopeOfFolder(folder), 0, folder)
		}
		e.plantScope("s3fence/named", 0, "a/b/d/")
		e.plantScope("team/x/near", 0, "y/", "a/")
		e.plantScope("team/x/far", 0, "y/")
		plantUnconverted(e.store, e.oldToken(1))
		requests := e.sortedRequests(allFences, func() {
			e.deeplyEqual(e.scopesOverlapping(e.guard(nil), "s3://mem/a/b/"),
				[]string{scopeOfFolder("a/b/"), scopeOfFolder("a/"), "team/x/near", "s3fence/named", scopeOfFolder("a/b/c/"), scopeOfFolder("a/b/e/")})
		})
		want := []string{"list", "list s3fence/", "list s3fence/url/mem/a/b/", "list team/"}
		for _, scope := range []string{scopeOfFolder(""), scopeOfFolder("a/"), scopeOfFolder("a/b/"), scopeOfFolder("a/b/c/"), scopeOfFolder("a/b/e/"), "many", "s3fence/named", "team/x/far", "team/x/near"} {
			want = append(want, "get "+scope+".json")
		}
		e.deeplyEqual(requests, slices.Sorted(slices.Values(want)))
	})
	withoutScopes(t, "the scope of a URL is sought only at the top of its bucket", func(e *exclusiveFixture) {
		for url, g := range map[string]*engine.Guard{
			"s3://mem/a/": e.guard(&engine.Options{Root: "team"}), "s3://other/a/": e.guard(nil), "s3://my bucket/a/": engine.New(oddlyNamedBucket{e.store}, nil),
		} {
			folder := strings.TrimPrefix(g.Home(), g.Store().URL("")) + allFences
			if requests := e.sortedRequests(folder, func() { e.scopesOverlapping(g, url) }); len(requests) != 1 {
				e.Errorf("%s: %q", url, requests)
			}
		}
	})
	withoutScopes(t, "an error ends the search", func(e *exclusiveFixture) {
		e.plantScope("a", 0, "out/")
		e.plantDamagedScope("b")
		e.plantScope("c", 0, "out/")
		e.deeplyEqual(e.scopesOverlapping(e.guard(nil), "s3://mem/out/"), []string{"a", "corrupt-record"})
		e.denyUnder("get", allFences+"a")
		e.deeplyEqual(e.scopesOverlapping(e.guard(nil), "s3://mem/out/"), []string{"access-denied"})
		e.denyUnder("list", "")
		e.deeplyEqual(e.scopesOverlapping(e.guard(nil), "s3://mem/out/"), []string{"access-denied"})
	})
	for _, listing := range []string{allFences, allFences + "s3fence/", allFences + "s3fence/url/mem/out/", ".s3fence/prefixes/"} {
		withoutScopes(t, "an interruption is not taken for no rival in "+listing, func(e *exclusiveFixture) {
			ctx, cancel := context.WithCancel(e.Context())
			defer cancel()
			e.store.Before = func(op, key string) error {
				if op != "list" || key != listing {
					return nil
				}
				synctest.Wait() // the other readings have ended
				cancel()
				return ctx.Err()
			}
			var last error
			for _, err := range e.guard(nil).Overlapping(ctx, "s3://mem/out/") {
				last = err
			}
			e.is(last, context.Canceled)
		})
	}
	withoutScopes(t, "the caller may stop among many", func(e *exclusiveFixture) {
		deep := strings.Repeat("d/", 20)
		e.plantScope(scopeOfFolder(deep), 0, deep)
		for i := range 20 {
			below := fmt.Sprint("below/", i, "/")
			e.plantScope(scopeOfFolder(below), 0, below)
			e.plantScope(fmt.Sprint("team/", i), 0, "named/")
		}
		e.plantScope("zone", 0, "named/")
		for _, folder := range []string{deep, "named/", "below/"} {
			stopsWhenTold(e, e.guard(nil).Overlapping(e.Context(), "s3://mem/"+folder))
		}
		e.is(e.makeScope("job", "below/", "d/"), engine.ErrScopeMismatch)
		e.is(e.makeScope("job", "free/", "d/"), engine.ErrScopeMismatch)
	})
}

func TestAllScopesOfARoot(t *testing.T) {
	withoutScopes(t, "are listed, whatever their objects hold", func(e *exclusiveFixture) {
		e.store.ListsMetadata = true
		e.plantScope(scopeOfFolder("a/"), 0, "a/")
		e.plantRecord(allFences+"buried.json", "buried", 1, engine.Deleted)
		e.store.Overwrite(allFences+"not a scope.json", "", nil)
		e.deeplyEqual(namesOrReasons(e.guard(nil).Scopes(e.Context(), "scopes"), strings.Clone), []string{"buried", scopeOfFolder("a/")})
	})
	withoutScopes(t, "are read 16 at a time, and come in order", func(e *exclusiveFixture) {
		var want, got []string
		for i := range 32 {
			e.plantScope(fmt.Sprint(100+i), 0, "out/")
			want = append(want, fmt.Sprint("s3://mem/", allFences, 100+i, ".json"))
		}
		e.store.Before = func(op, _ string) error {
			if op == "get" {
				time.Sleep(time.Second)
			}
			return nil
		}
		e.takes(2*time.Second, 2*time.Second, func() {
			scopes, err := e.guard(nil).ExclusiveScopes(e.Context())
			e.is(err, nil)
			for _, f := range scopes {
				got = append(got, f.URL)
			}
		})
		e.deeplyEqual(got, want)
	})
	withoutScopes(t, "are not known if one is damaged", func(e *exclusiveFixture) {
		e.plantDamagedScope("job")
		_, err := e.guard(nil).ExclusiveScopes(e.Context())
		url := e.store.URL(jobFenceKey)
		e.refusedWhole(err, engine.Refusal{
			Reason: engine.ErrCorruptRecord, Key: jobFenceKey, URL: url, Cures: []engine.Cure{{Kind: engine.CureRebuildFence, Scope: "job", URL: url}},
		})
	})
}

func TestOverlapIsRefusedWithItsRival(t *testing.T) {
	for name, c := range map[string]struct{ other, ours, says string }{
		"a named scope":          {"rival", "out/", "s3://mem/out/, which exclusive scope rival owns"},
		"the scope of that URL":  {scopeOfFolder("out/"), "out/", "it is a scope of its own"},
		"the scope of one above": {scopeOfFolder("out/"), "out/a/", "s3://mem/out/, which is a scope of its own"},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			e.is(e.makeScope(c.other, "out/"), nil)
			e.refusedWhole(e.makeScope("job", "free/", c.ours), engine.Refusal{Reason: engine.ErrScopeMismatch, URL: "s3://mem/" + c.ours, Detail: c.says})
			e.holds(jobFenceKey, "absent")
		})
	}
	withoutScopes(t, "under another root", func(e *exclusiveFixture) {
		g := e.guard(&engine.Options{Root: "team"})
		_, err := g.MakeExclusive(e.Context(), "rival", owningFolders("out/"))
		e.is(err, nil)
		_, err = g.MakeExclusive(e.Context(), "job", owningFolders("out/"))
		e.is(err, engine.ErrScopeMismatch)
	})
}

// Of two overlapping scopes that were made at once, at most one gets an owner.
func TestFirstClaimLooksForOverlaps(t *testing.T) {
	other := func(e *exclusiveFixture) { e.plantScope("rival", 0, "out/a/") }
	for name, c := range map[string]struct {
		scope   string
		arrange func(e *exclusiveFixture)
		want    error
	}{
		"a rival without an owner":       {"job", other, engine.ErrScopeMismatch},
		"a rival after the first claim":  {"job", func(e *exclusiveFixture) { e.is(e.claimScope("job", 1), nil); other(e); e.store.Before = e.neverLists }, nil},
		"a damaged fence admits nobody":  {"job", func(e *exclusiveFixture) { e.plantDamagedScope("rival") }, nil},
		"a writer that may not list":     {"job", func(e *exclusiveFixture) { e.denyUnder("list", "") }, nil},
		"a URL's user that may not list": {scopeOfFolder("out/"), func(e *exclusiveFixture) { e.denyUnder("list", "") }, engine.ErrDenied},
		"another owner has looked before the rival came": {"job", func(e *exclusiveFixture) {
			e.aheadOfFirst("list", allFences, func() { e.is(e.claimScope("job", 1), nil); other(e) })
		}, nil},
		"a rival, and the fence is lost meanwhile": {"job", func(e *exclusiveFixture) {
			e.aheadOfFirst("list", allFences, func() { e.store.Remove(jobFenceKey); other(e) })
		}, engine.ErrScopeMismatch},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			e.is(e.makeScope(c.scope, "out/"), nil)
			c.arrange(e)
			e.is(e.claimScope(c.scope, 2), c.want)
		})
	}
	withoutScopes(t, "leaving one frees the other", func(e *exclusiveFixture) {
		e.is(e.makeScope("job", "out/"), nil)
		other(e)
		_, err := e.guard(nil).Claim(e.Context(), e.scopeToken(engine.IssuerID{2}, "job", 1, "s3://mem/"), nil)
		e.is(err, engine.ErrIssuerMismatch) // that token's own fault comes first
		e.leave("rival")
		e.is(e.claimScope("job", 1), nil)
	})
}

func (e *exclusiveFixture) neverLists(op, prefix string) error {
	if op == "list" {
		e.Errorf("%s was listed", prefix)
	}
	return nil
}

// plantUnderRoot adds a scope that owns out/, and has its fence under the root admin/.
func (e *exclusiveFixture) plantUnderRoot(scope string) {
	e.plantScope(scope, 0, "out/")
	top := engine.ScopeFenceKey("", scope)
	e.store.Overwrite(engine.ScopeFenceKey("admin/", scope), e.store.Body(top), e.store.Newest(top).Metadata)
	e.store.Remove(top)
}

// stopsAtTheFirstOverlap ends a search early. The runtime panics if one of the search's loops goes on.
func (e *exclusiveFixture) stopsAtTheFirstOverlap(g *engine.Guard, url string) {
	e.Helper()
	for _, err := range g.Overlapping(e.Context(), url) {
		e.is(err, nil)
		return
	}
	e.Fatal("no rival was found")
}

func TestSearchForScopesStops(t *testing.T) {
	withoutScopes(t, "in a plain listing", func(e *exclusiveFixture) {
		e.plantScope("a", 0, "a/")
		e.plantScope("b", 0, "b/")
		stopsWhenTold(e, e.guard(nil).Scopes(e.Context(), "scopes"))
	})
	withoutScopes(t, "among the folders above the URL", func(e *exclusiveFixture) {
		for _, depth := range []int{39, 40} {
			folder := strings.Repeat("d/", depth)
			e.plantScope(scopeOfFolder(folder), 0, folder)
		}
		e.stopsAtTheFirstOverlap(e.guard(nil), "s3://mem/"+strings.Repeat("d/", 40))
	})
	withoutScopes(t, "in a folder of names under a root", func(e *exclusiveFixture) {
		for i := range 40 {
			e.plantUnderRoot(fmt.Sprint("team/", i))
		}
		e.plantUnderRoot("z")
		e.stopsAtTheFirstOverlap(e.guard(&engine.Options{Root: "admin/"}), "s3://mem/out/")
	})
	withoutScopes(t, "at a folder of names that can't be listed", func(e *exclusiveFixture) {
		e.plantUnderRoot("denied/job")
		e.plantUnderRoot("later/job")
		fences := "admin/" + allFences
		e.store.SwapBefore(func(op, key string) error {
			if strings.HasPrefix(key, fences+"later/") {
				e.Errorf("after the error: %s %s", op, key)
			}
			if key == fences+"denied/" {
				return engine.ErrDenied
			}
			return nil
		})
		e.deeplyEqual(e.scopesOverlapping(e.guard(&engine.Options{Root: "admin/"}), "s3://mem/out/"), []string{"access-denied"})
	})
}

func TestSearchForScopesGoesOn(t *testing.T) {
	names := []string{"one/job", "two/job", "z"}
	withoutScopes(t, "after a folder of names", func(e *exclusiveFixture) {
		for _, name := range names {
			e.plantScope(name, 0, "out/")
		}
		e.deeplyEqual(e.scopesOverlapping(e.guard(nil), "s3://mem/out/"), names)
	})
	withoutScopes(t, "through the folders in a plain listing", func(e *exclusiveFixture) {
		for _, name := range names {
			e.plantScope(name, 0, "out/")
		}
		e.denyUnder("list", allFences+"one/")
		e.deeplyEqual(namesOrReasons(e.guard(nil).Scopes(e.Context(), "scopes"), strings.Clone), names)
	})
}

package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

var otherID = engine.IssuerID{7}

// An heir is the owner of out/ in the bucket mem, where it meets the records of other scopes.
type heir struct {
	*twoBucketFixture
	g   *engine.Guard
	tok engine.Token
}

func asHeir(t *testing.T, name string, f func(h *heir)) {
	withTwoBuckets(t, name, func(n *twoBucketFixture) {
		n.is(n.makeScope("heir", "out/"), nil)
		h := &heir{n, n.guard(nil), n.scopeToken(jobIssuerID, "heir", 1, memHome)}
		_, err := h.g.Claim(n.ctx, h.tok, nil)
		n.is(err, nil)
		f(h)
		n.is(h.g.Release(n.ctx), nil)
	})
}

// other makes and claims a scope through g, and returns its token.
func (h *heir) other(g *engine.Guard, scope string, id engine.IssuerID, url string) engine.Token {
	h.Helper()
	tok := h.scopeToken(id, scope, 5, g.Home())
	h.blindly(g.Home(), func() {
		_, err := opening(g, noOtherBucket).MakeExclusive(h.ctx, scope, engine.ExclusiveOptions{Issuer: id, Owns: []string{url}})
		h.is(err, nil)
		_, err = g.Claim(h.ctx, tok, nil)
		h.is(err, nil)
	})
	return tok
}

// meets checks what replacing and deleting an object with this record ends in.
func (h *heir) meets(scope string, id engine.IssuerID, number int64, want error) {
	h.Helper()
	r := engine.Record{Issuer: id, Scope: scope, Number: number, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
	for _, key := range []string{"out/replaced", "out/deleted"} {
		h.store.Overwrite(key, "copy", map[string]string{engine.RecordKey: r.String()})
	}
	_, err := h.g.Put(h.Context(), h.tok, "out/replaced", engine.Bytes([]byte("new")), nil)
	h.is(err, want)
	_, err = h.g.Delete(h.Context(), h.tok, "out/deleted", nil)
	h.is(err, want)
}

func TestOrphans(t *testing.T) {
	asHeir(t, "a copy from another prefix", func(h *heir) {
		h.other(h.as("cron"), "stage", otherID, memHome+"stage/")
		h.meets("stage", otherID, 5, nil)
		h.meets("stage", engine.IssuerID{8}, 5, engine.ErrScopeMismatch)
		h.meets("unknown", otherID, 5, engine.ErrScopeMismatch)
		h.meets("heir", otherID, 5, engine.ErrIssuerMismatch)
	})
	asHeir(t, "a scope whose name looks derived", func(h *heir) {
		name := "tenant/group-" + strings.Repeat("a", 32)
		h.other(h.as("cron"), name, otherID, memHome+"stage/")
		h.meets(name, otherID, 5, nil)
	})
	asHeir(t, "it exists, like an unfenced object", func(h *heir) {
		h.other(h.as("cron"), "stage", jobIssuerID, memHome+"stage/")
		h.plantRecord("out/k", "stage", 5, engine.Live)
		_, err := h.g.Put(h.ctx, h.tok, "out/k", engine.Bytes(nil), &engine.PutOptions{CreateOnly: true})
		h.is(err, engine.ErrExists)
	})
	asHeir(t, "one look for all objects of a scope", func(h *heir) {
		h.other(h.as("cron"), "stage", otherID, memHome+"stage/")
		lookups := func(scope string, want error) int {
			return len(h.sortedRequests(allFences+scope, func() { h.meets(scope, otherID, 5, want) }))
		}
		h.deeplyEqual([]int{lookups("stage", nil), lookups("unknown", engine.ErrScopeMismatch)}, []int{2, 1})
		h.deeplyEqual([]int{lookups("stage", nil), lookups("unknown", engine.ErrScopeMismatch)}, []int{0, 0})
		time.Sleep(10 * time.Second)
		h.deeplyEqual([]int{lookups("stage", nil), lookups("unknown", engine.ErrScopeMismatch)}, []int{0, 1})
		time.Sleep(time.Minute)
		h.deeplyEqual(lookups("stage", nil), 2)
	})
	asHeir(t, "a rival under another root, until it was left and is quiet", func(h *heir) {
		g := engine.New(h.store, &engine.Options{RootStore: h.far, NoWait: true})
		tok := h.other(g, "rival", otherID, memHome+"out/")
		key := engine.ScopeFenceKey("", "rival")
		beside := func() { h.store.Overwrite(key, h.far.Body(key), h.far.Newest(key).Metadata) }
		beside()
		h.meets("rival", otherID, 5, engine.ErrScopeMismatch)
		time.Sleep(10 * time.Second)
		_, _ = g.Put(h.ctx, tok, "out/k", engine.Bytes(nil), nil) // for its permit
		_, err := engine.New(h.far, &engine.Options{NoWait: true}).Leave(h.ctx, farHome, "rival", otherID)
		h.is(err, engine.ErrLeaseHeld)
		beside()
		h.meets("rival", otherID, 5, engine.ErrScopeMismatch)
		time.Sleep(15 * time.Minute)
		h.meets("rival", otherID, 5, nil)
	})
	asHeir(t, "a damaged fence says nothing", func(h *heir) {
		h.plantDamagedScope("stage")
		h.meets("stage", otherID, 5, engine.ErrScopeMismatch)
	})
	asHeir(t, "a numbered scope with a name must list the number", func(h *heir) {
		h.other(h.as("cron"), "stage", engine.NumberedIssuer(), memHome+"stage/")
		h.meets("stage", engine.NumberedIssuer(), 5, nil)
		h.meets("stage", engine.NumberedIssuer(), 4, engine.ErrScopeMismatch)
		time.Sleep(2 * time.Minute)
		h.denyUnder("get", ".s3fence/claims/")
		h.meets("stage", engine.NumberedIssuer(), 5, engine.ErrScopeMismatch)
	})
	asHeir(t, "the same prefix in another bucket", func(h *heir) {
		name := scopename.Of(farHome + "out/")
		h.other(h.job(), name, engine.NumberedIssuer(), farHome+"out/")
		h.meets(name, engine.NumberedIssuer(), 4, nil)
	})
	asHeir(t, "the same prefix under a second name of the bucket", func(h *heir) {
		h.far.Store = h.store
		same := scopename.Of(farHome + "out/")
		h.other(h.job(), same, otherID, farHome+"out/")
		h.meets(same, otherID, 5, engine.ErrScopeMismatch)
		beside := scopename.Of(farHome + "stage/")
		h.other(h.job(), beside, otherID, farHome+"stage/")
		h.meets(beside, otherID, 5, nil)
	})
	asHeir(t, "an unconverted scope, until it was left and is quiet", func(h *heir) {
		plantUnconverted(h.store, h.scopeToken(otherID, "many", 5, ""))
		h.meets("many", otherID, 5, engine.ErrScopeMismatch)
		_, err := h.guard(&engine.Options{NoWait: true}).Leave(h.ctx, "", "many", otherID)
		h.is(err, engine.ErrLeaseHeld)
		time.Sleep(time.Minute)
		h.meets("many", otherID, 5, engine.ErrScopeMismatch)
		time.Sleep(5 * time.Minute)
		h.meets("many", otherID, 5, nil)
	})
	withTwoBuckets(t, "an unconverted scope that was left only in another bucket", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		_, err := n.job().Leave(n.ctx, "", "many", otherID)
		n.is(err, nil)
		h := &heir{n, engine.New(n.store, &engine.Options{RootStore: n.far}), n.scopeToken(jobIssuerID, "job", 1, farHome)}
		h.meets("many", otherID, 5, engine.ErrScopeMismatch)
		n.is(h.g.Release(n.ctx), nil)
	})
}

// All numbered scopes have one issuer id, so one with the same name under another root may have written a record.
func TestOrphansOfNamesakes(t *testing.T) {
	numbered := engine.NumberedIssuer()
	// blindly makes an heir that has its fence in the bucket far, and has seen no overlap.
	blindly := func(name string, before func(h *heir), f func(h *heir)) {
		withTwoBuckets(t, name, func(n *twoBucketFixture) {
			h := &heir{n, engine.New(n.store, &engine.Options{RootStore: n.far}), n.scopeToken(jobIssuerID, "job", 1, farHome)}
			h.other(h.job(), "site", numbered, memHome+"stage/")
			before(h)
			n.blindly(farHome, func() {
				n.is(n.makeJob(n.ctx), nil)
				_, err := h.g.Claim(n.ctx, h.tok, nil)
				n.is(err, nil)
			})
			f(h)
			n.is(h.g.Release(n.ctx), nil)
		})
	}
	refused := func(h *heir) { h.meets("site", numbered, 5, engine.ErrScopeMismatch) }
	replaced := func(h *heir) { h.meets("site", numbered, 5, nil) }
	blindly("there is none", func(*heir) {}, replaced)
	blindly("it can write the key, and does not list the number", func(h *heir) {
		plantUnconverted(h.store, h.scopeToken(numbered, "site", 1, ""))
	}, refused)
	blindly("its fence is damaged", func(h *heir) { h.plantDamagedScope("site") }, refused)
	underTeam := func(scope string) func(h *heir) {
		return func(h *heir) {
			_, err := engine.New(h.store, &engine.Options{Root: "team/"}).MakeNumbered(h.ctx, scope, memHome+"out/")
			h.is(err, nil)
		}
	}
	blindly("it has a sign", underTeam("site"), refused)
	blindly("the sign is another scope's", underTeam("other"), replaced)
	blindly("the signs can't be read", func(*heir) {}, func(h *heir) {
		h.denyUnder("list", ".s3fence/prefixes/")
		refused(h)
	})
	blindly("the object is that of an unconverted scope", func(*heir) {}, func(h *heir) {
		r := engine.Record{Issuer: numbered, Scope: "site", Number: 5, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
		h.store.Overwrite("out/k", "theirs", map[string]string{engine.RecordKey: r.String(), rules.RecentKey: "a ledger"})
		r.State = engine.Deleted
		h.store.Overwrite("out/tombstone", "theirs", map[string]string{engine.RecordKey: r.String()})
		for _, key := range []string{"out/k", "out/tombstone"} {
			_, err := h.g.Put(h.ctx, h.tok, key, engine.Bytes(nil), nil)
			h.is(err, engine.ErrScopeMismatch)
		}
	})
	asHeir(t, "an unconverted one that was left", func(h *heir) {
		h.plantOwner(h.scopeToken(numbered, "site", 5, ""))
		_, err := h.guard(nil).Leave(h.ctx, "", "site", numbered)
		h.is(err, nil)
		r := engine.Record{Issuer: numbered, Scope: "site", Number: 5, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
		h.store.Overwrite("out/k", "theirs", map[string]string{engine.RecordKey: r.String(), rules.RecentKey: "a ledger"})
		_, err = h.g.Put(h.ctx, h.tok, "out/k", engine.Bytes(nil), nil)
		h.is(err, nil)
	})
}

func TestNumberedScopeThatFollows(t *testing.T) {
	startAt9 := func(e *exclusiveFixture) {
		last, err := engine.Number{Run: 9}.Token("site", "")
		e.is(err, nil)
		_, err = e.guard(nil).MakeExclusive(e.Context(), "site", engine.ExclusiveOptions{Issuer: last.Issuer(), Number: last.Number(), Owns: []string{memHome + "out/"}})
		e.is(err, nil)
	}
	withoutScopes(t, "it starts at the number, and has nobody to wait for", func(e *exclusiveFixture) {
		startAt9(e)
		g := e.guard(&engine.Options{NoWait: true})
		e.is(e.claimBuild(e.Context(), g, "site", 8), engine.ErrStale)
		e.is(e.claimBuild(e.Context(), g, "site", 9), engine.ErrReplayed)
		e.is(e.claimBuild(e.Context(), g, "site", 10), nil)
	})
	withoutScopes(t, "its first claim looks for overlaps", func(e *exclusiveFixture) {
		startAt9(e)
		e.plantScope("rival", 1, "out/a/")
		e.is(e.claimBuild(e.Context(), e.guard(nil), "site", 10), engine.ErrScopeMismatch)
	})
	withoutScopes(t, "also for a rival whose first claim is on its way", func(e *exclusiveFixture) {
		e.is(e.makeScope("rival", "out/a/"), nil)
		apart := &exclusiveFixture{T: e.T, store: mems3.New()}
		startAt9(apart)
		e.aheadOfFirst("put", engine.ScopeFenceKey("", "rival"), func() {
			key := engine.ScopeFenceKey("", "site")
			e.store.Overwrite(key, apart.store.Body(key), apart.store.Newest(key).Metadata)
			e.is(e.claimBuild(e.Context(), e.guard(nil), "site", 10), engine.ErrScopeMismatch)
			_, err := e.guard(nil).MakeNumbered(e.Context(), "site", memHome+"out/")
			e.is(err, engine.ErrScopeMismatch)
		})
		e.is(e.claimScope("rival", 1), nil)
	})
	withoutScopes(t, "leaving notes the last number", func(e *exclusiveFixture) {
		startAt9(e)
		e.store.Before = func(op, key string) error {
			if op == "put" && strings.Contains(key, "claims/") {
				return engine.ErrRejected
			}
			return nil
		}
		_, err := e.guard(nil).Leave(e.Context(), memHome, "site", engine.NumberedIssuer())
		e.is(err, engine.ErrRejected)
		e.store.Before = nil
		for range 2 {
			_, err = e.guard(nil).Leave(e.Context(), memHome, "site", engine.NumberedIssuer())
			e.is(err, nil)
		}
		owners := e.owners("site")
		e.deeplyEqual(fmt.Sprint(len(owners), " ", owners[0].Issuer.Label(owners[0].Number)), "1 9")
	})
	withoutScopes(t, "a role that may not note it can't leave", func(e *exclusiveFixture) {
		startAt9(e)
		e.denyUnder("put", ".s3fence/claims/")
		_, err := e.guard(nil).Leave(e.Context(), memHome, "site", engine.NumberedIssuer())
		e.is(err, engine.ErrDenied)
		e.is(e.claimBuild(e.Context(), e.guard(nil), "site", 10), nil)
	})
}

func TestCopiedNumberedFence(t *testing.T) {
	withTwoBuckets(t, "a fresh copy under another root", func(n *twoBucketFixture) {
		_, err := n.guard(nil).MakeNumbered(n.ctx, "site", memHome+"out/")
		n.is(err, nil)
		n.is(n.claimBuild(n.ctx, n.guard(nil), "site", 1), nil)
		key := engine.ScopeFenceKey("", "site")
		n.far.Overwrite(key, n.store.Body(key), n.store.Newest(key).Metadata)
		n.is(n.claimBuild(n.ctx, n.guard(nil), "site", 9), nil)
		n.is(n.claimBuild(n.ctx, n.job(), "site", 2), engine.ErrScopeMismatch)
	})
	withTwoBuckets(t, "a fence that has its sign does not look again", func(n *twoBucketFixture) {
		_, err := n.job().MakeNumbered(n.ctx, "site", memHome+"out/")
		n.is(err, nil)
		n.is(n.claimBuild(n.ctx, n.job(), "site", 1), nil)
		n.deeplyEqual(len(n.sortedRequests(allFences, func() { n.is(n.claimBuild(n.ctx, n.job(), "site", 2), nil) })), 0)
	})
}

func TestRebuildBesideARival(t *testing.T) {
	withoutScopes(t, "only leaving is not refused", func(e *exclusiveFixture) {
		e.plantScope("rival", 1, "out/")
		owns := []string{memHome + "out/a/"}
		err := e.guard(nil).CheckRebuild(e.Context(), e.scopeToken(jobIssuerID, "lost", 5, memHome), owns)
		e.is(err, engine.ErrScopeMismatch)
		f, err := e.guard(nil).RebuildFence(e.Context(), e.scopeToken(jobIssuerID, "lost", math.MaxInt64, memHome), owns)
		e.is(err, nil)
		e.deeplyEqual(engine.IsLeft(f.Claim()) && f.Quiet.After(f.Date), true)
	})
	withoutScopes(t, "a rehearsal writes nothing", func(e *exclusiveFixture) {
		err := e.guard(nil).CheckRebuild(e.Context(), e.scopeToken(jobIssuerID, "lost", 5, memHome), []string{memHome + "out/"})
		e.is(err, nil)
		_, err = e.guard(nil).ExclusiveScope(e.Context(), memHome, "lost")
		e.is(err, engine.ErrFenceLost)
	})
}

func TestLaterGenerationsAmongTheNeighbours(t *testing.T) {
	withoutScopes(t, "only a list of owners nearby is a trace, but every fence counts", func(e *exclusiveFixture) {
		near := scopename.Nth(memHome+"a/", 2)
		for _, scope := range []string{near, scopename.Nth(memHome+"z/", 2)} {
			e.plantOwnerList(scope, 1)
			e.is(e.store.Delete(e.Context(), engine.ScopeFenceKey("", scope)), nil)
		}
		e.deeplyEqual(len(e.tracesUnder(memHome+"a/b/")), 1)
		wider := scopename.Nth(memHome+"y/", 2)
		e.plantScope(wider, 0, "y/", "a/")
		e.deeplyEqual(e.scopesOverlapping(e.guard(nil), memHome+"a/b/"), []string{wider})
	})
}

// stageFence is that of the scope "stage", whose objects an heir meets.
var stageFence = engine.ScopeFenceKey("", "stage")

func (h *heir) replace(ctx context.Context, key string) error {
	_, err := h.g.Put(ctx, h.tok, key, engine.Bytes(nil), nil)
	return err
}

func TestLookAtAnotherScope(t *testing.T) {
	asHeir(t, "a refusal lasts five seconds, and an orphan a minute", func(h *heir) {
		h.other(h.as("cron"), "stage", otherID, memHome+"stage/")
		lookups := func(after time.Duration, scope string, want error) bool {
			time.Sleep(after)
			return len(h.sortedRequests(allFences+scope, func() { h.meets(scope, otherID, 5, want) })) > 0
		}
		lasts := func(d time.Duration, scope string, want error) {
			h.deeplyEqual([]bool{lookups(0, scope, want), lookups(d-1, scope, want), lookups(1, scope, want)}, []bool{true, false, true})
		}
		lasts(5*time.Second, "unknown", engine.ErrScopeMismatch)
		lasts(time.Minute, "stage", nil)
	})
	asHeir(t, "with a counter, it reads neither signs nor owners", func(h *heir) {
		h.other(h.as("cron"), "stage", otherID, memHome+"stage/")
		requests := h.sortedRequests(engine.OwnPrefix, func() { h.meets("stage", otherID, 5, nil) })
		requests = slices.DeleteFunc(requests, func(r string) bool { return strings.HasSuffix(r, "heir.json") })
		h.deeplyEqual(requests, []string{"get scopes/stage.json", "head scopes/stage.json"})
	})
	asHeir(t, "a slow one holds up only the writes that need one, until their deadline", func(h *heir) {
		h.other(h.as("cron"), "stage", jobIssuerID, memHome+"stage/")
		h.plantRecord("out/first", "stage", 5, engine.Live)
		h.plantRecord("out/second", "stage", 5, engine.Live)
		h.store.Overwrite("out/unfenced", "", nil)
		h.aheadOfFirst("head", stageFence, func() { time.Sleep(3 * time.Second) })
		first := make(chan error, 1)
		go func() { first <- h.replace(h.ctx, "out/first") }()
		synctest.Wait()
		h.takes(0, 0, func() { h.is(h.replace(h.ctx, "out/unfenced"), nil) })
		ctx, cancel := context.WithTimeout(h.ctx, time.Second)
		defer cancel()
		h.takes(time.Second, time.Second, func() { h.is(h.replace(ctx, "out/second"), context.DeadlineExceeded) })
		h.is(<-first, nil)
	})
	asHeir(t, "an interrupted one refuses nothing", func(h *heir) {
		h.other(h.as("cron"), "stage", jobIssuerID, memHome+"stage/")
		h.plantRecord("out/k", "stage", 5, engine.Live)
		ctx, cancel := context.WithCancel(h.ctx)
		defer cancel()
		h.aheadOfFirst("head", stageFence, cancel)
		h.is(h.replace(ctx, "out/k"), context.Canceled)
		h.is(h.replace(h.ctx, "out/k"), nil)
	})
	asHeir(t, "its fence is in a bucket that can't be opened", func(h *heir) {
		h.meets(scopename.Of("s3://closed/stage/"), otherID, 5, engine.ErrScopeMismatch)
	})
	asHeir(t, "it was left, and it is unknown when", func(h *heir) {
		_, err := h.guard(nil).Leave(h.ctx, "", "stage", otherID)
		h.is(err, nil)
		h.aheadOfFirst("head", stageFence, func() { h.denyUnder("head", stageFence) })
		h.meets("stage", otherID, 5, engine.ErrScopeMismatch)
	})
}

// asHeirUnderTeam is asHeir for a scope with the root team/, which seeks fences there and at the top of mem.
func asHeirUnderTeam(t *testing.T, name string, f func(h *heir)) {
	withTwoBuckets(t, name, func(n *twoBucketFixture) {
		h := &heir{n, n.underRoot("team/"), n.scopeToken(jobIssuerID, "heir", 1, memHome+"team/")}
		_, err := h.g.MakeExclusive(n.ctx, "heir", owningFolders("out/"))
		n.is(err, nil)
		_, err = h.g.Claim(n.ctx, h.tok, nil)
		n.is(err, nil)
		f(h)
		n.is(h.g.Release(n.ctx), nil)
	})
}

func TestOrphansAmongSeveralRoots(t *testing.T) {
	numbered := engine.NumberedIssuer()
	asHeirUnderTeam(t, "a counter's id settles it, whatever the other root has", func(h *heir) {
		h.other(h.underRoot("team/"), "stage", otherID, memHome+"stage/")
		h.plantDamagedScope("stage")
		h.meets("stage", otherID, 5, nil)
	})
	asHeirUnderTeam(t, "an unconverted scope that was left under the root", func(h *heir) {
		_, err := h.underRoot("team/").Leave(h.ctx, "", "many", otherID)
		h.is(err, nil)
		h.meets("many", otherID, 5, nil)
	})
	asHeirUnderTeam(t, "the owners of every namesake must be known", func(h *heir) {
		h.other(h.underRoot("team/"), "site", numbered, memHome+"stage/")
		h.other(h.as("cron"), "site", numbered, memHome+"logs/")
		h.meets("site", numbered, 5, nil)
		time.Sleep(2 * time.Minute)
		h.denyUnder("get", ".s3fence/claims/")
		h.meets("site", numbered, 5, engine.ErrScopeMismatch)
	})
	asHeir(t, "the root in another scope's sign is not searched", func(h *heir) {
		h.other(h.as("cron"), "site", numbered, memHome+"stage/")
		h.store.Overwrite(farSign, farSignBody, nil)
		h.failFar(engine.ErrDenied)
		h.meets("site", numbered, 5, nil)
	})
}

// thirdBucket has neither the Guard's objects nor a fence.
type thirdBucket struct{ *mems3.Store }

func (thirdBucket) URL(key string) string { return "s3://third/" + key }

// A scope owns out/ in another bucket, which may be a second name of mem.
func TestOrphansFromAnotherBucket(t *testing.T) {
	asHeir(t, "it lacks the fence that mem has", func(h *heir) {
		h.other(h.as("cron"), "stage", otherID, farHome+"out/")
		h.meets("stage", otherID, 5, nil)
	})
	asHeir(t, "it can't be opened", func(h *heir) {
		h.other(h.as("cron"), "stage", otherID, "s3://closed/out/")
		h.meets("stage", otherID, 5, engine.ErrScopeMismatch)
	})
	for name, want := range map[string]error{"it has a sign that mem lacks": nil, "nothing tells them apart": engine.ErrScopeMismatch} {
		withTwoBuckets(t, name, func(n *twoBucketFixture) {
			third := thirdBucket{mems3.New()}
			h := &heir{n, nil, n.scopeToken(jobIssuerID, "job", 1, farHome)}
			n.is(n.makeJob(n.ctx), nil)
			h.other(engine.New(n.far, nil), "stage", otherID, third.URL("out/"))
			n.open = func(context.Context, string) (engine.Store, error) { return third, nil }
			h.g = n.guard(&engine.Options{RootStore: n.far})
			if want == nil {
				_, err := n.job().MakeExclusive(n.ctx, "stage", engine.ExclusiveOptions{Issuer: otherID, Owns: []string{third.URL("out/")}})
				n.is(err, nil)
			}
			_, err := h.g.Claim(n.ctx, h.tok, nil)
			n.is(err, nil)
			h.meets("stage", otherID, 5, want)
			n.is(h.g.Release(n.ctx), nil)
		})
	}
}

// An owner that meets what may be a worker's output is told how to take it over.
func TestOwnerMeetsAWorkersOutput(t *testing.T) {
	asHeir(t, "a scope with a name", func(h *heir) {
		h.meets("events", otherID, 5, engine.ErrScopeMismatch)
		_, err := h.g.Put(h.Context(), h.tok, "out/replaced", engine.Bytes(nil), nil)
		h.is(err, engine.ErrScopeMismatch)
		if r, ok := errors.AsType[*engine.Refusal](err); !ok || len(r.Cures) != 1 || r.Cures[0].Kind != engine.CureTakeOver {
			h.Errorf("it names no cure: %v", err)
		}
	})
}

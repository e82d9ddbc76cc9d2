package engine_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestSignsShowAScopeOfAnotherRoot(t *testing.T) {
	withTwoBuckets(t, "above, at and below", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		n.is(n.makeJob(n.ctx), nil)
		n.warned()
		n.deeplyEqual(allSigns+scopename.Sign("s3://mem/out/", "s3://far/", "job"), farSign)
		n.deeplyEqual(n.store.Body(farSign), farSignBody)
		for _, prefix := range []string{"", "out/", "out/a/b/"} {
			n.says(n.makeNear(n.ctx, prefix), engine.ErrScopeMismatch, "job owns, with its fence under s3://far/")
		}
		n.deeplyEqual(n.sortedRequests(allSigns, func() { n.is(n.makeNear(n.ctx, "out2/"), nil) }), []string{"list", "list"})
	})
	withTwoBuckets(t, "not in a dry run, and not after a refusal", func(n *twoBucketFixture) {
		dry := owningFolders("out/")
		dry.DryRun = true
		_, err := n.job().MakeExclusive(n.ctx, "job", dry)
		n.is(err, nil)
		n.is(n.makeNear(n.ctx, "out/"), nil)
		n.is(n.makeJob(n.ctx), engine.ErrScopeMismatch)
		_, err = n.store.Head(n.ctx, farSign, engine.HeadOptions{})
		n.is(err, engine.ErrNotFound)
	})
	withTwoBuckets(t, "a rival between the first look and the sign", func(n *twoBucketFixture) {
		n.aheadOfFirst("put", farSign, func() {
			n.is(n.makeNear(n.ctx, "out/a/"), nil)
			n.is(n.claimScope("near", 1), nil)
		})
		n.is(n.makeJob(n.ctx), engine.ErrScopeMismatch)
		n.is(n.claimJob(), engine.ErrScopeMismatch)
	})
	withTwoBuckets(t, "a rebuild signs, and leaving removes the sign", func(n *twoBucketFixture) {
		_, err := n.job().RebuildFence(n.ctx, n.scopeToken(jobIssuerID, "job", 5, "s3://far/"), []string{"s3://mem/out/"})
		n.is(err, nil)
		n.is(n.makeNear(n.ctx, "out/"), engine.ErrScopeMismatch)
		_, err = n.job().Leave(n.ctx, "s3://far/", "job", jobIssuerID)
		n.is(err, nil)
		n.open = nil
		n.is(n.makeNear(n.ctx, "out/"), nil) // it could not read the fence
	})
}

func TestTheFenceBehindASignDecides(t *testing.T) {
	fence := engine.ScopeFenceKey("", "job")
	for name, tt := range map[string]struct {
		change func(n *twoBucketFixture)
		want   error
		says   string
	}{
		"never made":  {change: func(*twoBucketFixture) {}},
		"bucket gone": {change: func(n *twoBucketFixture) { n.failFar(engine.ErrNoBucket) }},
		"other prefixes": {change: func(n *twoBucketFixture) {
			_, err := n.job().MakeExclusive(n.ctx, "job", owningFolders("logs/"))
			n.is(err, nil)
		}},
		"lost": {func(n *twoBucketFixture) {
			n.is(n.makeJob(n.ctx), nil)
			n.is(n.claimJob(), nil)
			n.is(n.far.Delete(n.ctx, fence), nil)
		}, engine.ErrFenceLost, "delete s3://mem/" + farSign},
		"damaged": {func(n *twoBucketFixture) {
			n.far.Overwrite(fence, "damaged", map[string]string{"fence-exclusive": "0"})
		}, engine.ErrCorruptRecord, "s3://far/" + fence},
		"denied":       {func(n *twoBucketFixture) { n.failFar(engine.ErrDenied) }, engine.ErrScopeMismatch, "delete s3://mem/" + farSign},
		"out of reach": {func(n *twoBucketFixture) { n.open = nil }, engine.ErrScopeMismatch, "can't open its bucket"},
		"damaged sign": {func(n *twoBucketFixture) { n.store.Overwrite(farSign, "{}", nil) }, engine.ErrCorruptRecord, farSign},
	} {
		withTwoBuckets(t, name, func(n *twoBucketFixture) {
			n.store.Overwrite(farSign, farSignBody, nil)
			tt.change(n)
			if tt.want == nil {
				n.is(n.makeNear(n.ctx, "out/a/"), nil)
				return
			}
			n.says(n.makeNear(n.ctx, "out/a/"), tt.want, tt.says)
			// It stops no scope that was made already.
			n.plantScope("near", 0, "out/a/")
			_, err := n.guard(nil).Claim(n.ctx, n.scopeToken(jobIssuerID, "near", 1, "s3://mem/"), nil)
			n.is(err, nil)
		})
	}
	withTwoBuckets(t, "no answer", func(n *twoBucketFixture) {
		n.store.Overwrite(farSign, farSignBody, nil)
		n.failFar(errNoAnswer)
		n.is(n.makeNear(n.ctx, "out/a/"), errNoAnswer)
	})
}

// A numbered fence without its sign may be a copy, so each new owner looks for a scope that has had one.
func TestClaimWithoutASign(t *testing.T) {
	for name, tt := range map[string]struct {
		issuer       engine.IssuerID
		other, claim int64
		want         error
	}{
		"a new owner":            {engine.NumberedIssuer(), 1, 2, engine.ErrScopeMismatch},
		"a rival without owners": {engine.NumberedIssuer(), 0, 2, nil},
		"a process of the owner": {engine.NumberedIssuer(), 1, 1, nil},
		"a scope with a counter": {jobIssuerID, 1, 2, nil},
	} {
		withTwoBuckets(t, name, func(n *twoBucketFixture) {
			claim := func(number int64) error {
				_, err := n.job().Claim(n.ctx, n.scopeToken(tt.issuer, "job", number, "s3://far/"), nil)
				return err
			}
			o := owningFolders("out/")
			o.Issuer = tt.issuer
			_, err := n.job().MakeExclusive(n.ctx, "job", o)
			n.is(err, nil)
			n.is(claim(1), nil)
			n.is(n.store.Delete(n.ctx, farSign), nil)
			n.plantScope("near", tt.other, "out/a/")
			n.is(claim(tt.claim), tt.want)
		})
	}
}

// Its jobs would go on looking under the old root, where the fence could then not be rebuilt.
func TestLostScopeIsNotRebuiltUnderAnotherRoot(t *testing.T) {
	withTwoBuckets(t, "lost", func(n *twoBucketFixture) {
		owns := []string{"s3://mem/out/"}
		n.is(n.makeJob(n.ctx), nil)
		n.is(n.claimJob(), nil)
		n.is(n.far.Delete(n.ctx, engine.ScopeFenceKey("", "job")), nil)
		_, err := n.guard(nil).RebuildFence(n.ctx, n.scopeToken(jobIssuerID, "job", 5, "s3://mem/"), owns)
		n.says(err, engine.ErrFenceLost, "scope job under s3://far/")
		_, err = n.job().RebuildFence(n.ctx, n.scopeToken(jobIssuerID, "job", 5, "s3://far/"), owns)
		n.is(err, nil)
	})
}

func TestNoScopeWithoutItsSearchAndItsSign(t *testing.T) {
	const noSearch, noSign = "for other scopes that own the prefix", "write the sign s3://mem/.s3fence/prefixes/"
	hasNoFence := func(n *twoBucketFixture) {
		_, err := n.far.Head(n.ctx, jobFenceKey, engine.HeadOptions{})
		n.is(err, engine.ErrNotFound)
	}
	withTwoBuckets(t, "the sign", func(n *twoBucketFixture) {
		n.denyUnder("put", allSigns)
		n.says(n.makeJob(n.ctx), engine.ErrDenied, noSign)
		hasNoFence(n)
		n.store.Overwrite(farSign, farSignBody, nil)
		n.is(n.makeJob(n.ctx), nil)
		n.warned()
	})
	for _, folder := range []string{allFences, allSigns} {
		withTwoBuckets(t, "the search of "+folder, func(n *twoBucketFixture) {
			n.denyUnder("list", folder)
			n.says(n.makeJob(n.ctx), engine.ErrDenied, noSearch)
			hasNoFence(n)
		})
		withTwoBuckets(t, "an existing scope's search of "+folder, func(n *twoBucketFixture) {
			n.is(n.makeJob(n.ctx), nil)
			n.denyUnder("list", folder)
			n.is(n.claimJob(), nil)
			n.is(n.makeJob(n.ctx), nil)
			n.warned()
		})
	}
	withTwoBuckets(t, "a bucket that the Guard can't open", func(n *twoBucketFixture) {
		n.open = nil
		if err := n.makeJob(n.ctx); err == nil || !strings.Contains(err.Error(), "set Options.OpenBucket") {
			n.Errorf("got %v", err)
		}
		hasNoFence(n)
	})
	for _, op := range []string{"list", "put"} {
		withTwoBuckets(t, "no answer to a "+op, func(n *twoBucketFixture) {
			n.store.Before = func(o, _ string) error { return map[string]error{op: errNoAnswer}[o] }
			n.is(n.makeJob(n.ctx), errNoAnswer)
			_, err := n.far.Head(n.ctx, engine.ScopeFenceKey("", "job"), engine.HeadOptions{})
			n.is(err, engine.ErrNotFound)
		})
	}
	withTwoBuckets(t, "a bucket that is gone", func(n *twoBucketFixture) {
		n.store.Before = func(string, string) error { return engine.ErrNoBucket }
		n.is(n.makeJob(n.ctx), nil)
		n.warned()
	})
}

func TestSignsInTheGuardsOwnBuckets(t *testing.T) {
	for name, open := range map[string]opener{
		"need no way to other buckets": nil,
		"are not opened again":         func(context.Context, string) (engine.Store, error) { return nil, errNoAnswer },
	} {
		withTwoBuckets(t, name, func(n *twoBucketFixture) {
			n.open = open
			_, err := n.guard(&engine.Options{RootStore: n.far}).MakeExclusive(n.ctx, "job", owningFolders("out/"))
			n.is(err, nil)
			n.deeplyEqual(n.store.Body(farSign), farSignBody)
			_, err = n.guard(&engine.Options{RootStore: n.far, Root: "team/"}).MakeExclusive(n.ctx, "team", owningFolders("out/"))
			n.says(err, engine.ErrScopeMismatch, "job owns, with its fence under s3://far/")
		})
	}
}

func TestLeavingASign(t *testing.T) {
	withTwoBuckets(t, "takes one request, and it is JSON", func(n *twoBucketFixture) {
		requests := n.sortedRequests(farSign, func() { n.is(n.makeJob(n.ctx), nil) })
		n.deeplyEqual(requests, []string{"get", "put"}) // the last search for overlaps reads it
		n.deeplyEqual(n.store.Newest(farSign).ContentType, "application/json")
	})
	withTwoBuckets(t, "is tried as often as the Guard's other requests, and a rebuild needs it", func(n *twoBucketFixture) {
		n.store.Before = func(op, _ string) error { return map[string]error{"put": errNoAnswer}[op] }
		_, err := engine.New(n.far, &engine.Options{OpenBucket: n.open, MaxAttempts: 2}).RebuildFence(n.ctx, n.scopeToken(jobIssuerID, "job", 5, farHome), owningFolders("out/").Owns)
		n.is(err, errNoAnswer)
		n.deeplyEqual([]int{n.store.Puts, n.far.Puts}, []int{2, 0})
	})
	withTwoBuckets(t, "fails if its bucket can't be opened", func(n *twoBucketFixture) {
		_, err := n.job().MakeExclusive(n.ctx, "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://closed/out/"}})
		n.says(err, errNoAnswer, "open s3://closed/")
	})
}

// A signCutter cuts the first bodies of farSign short, and counts those that are open.
type signCutter struct {
	*mems3.Store
	cuts, open int
}

type countedSignBody struct {
	io.Reader
	open *int
}

func (b countedSignBody) Close() error {
	*b.open--
	return nil
}

func (s *signCutter) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, r, err := s.Store.Get(ctx, key, o)
	if err != nil || key != farSign {
		return obj, r, err
	}
	s.open++
	body := countedSignBody{r, &s.open}
	if s.cuts > 0 {
		s.cuts--
		body.Reader = io.MultiReader(io.LimitReader(r, 10), iotest.ErrReader(io.ErrUnexpectedEOF))
	}
	return obj, body, nil
}

func TestReadingASign(t *testing.T) {
	withTwoBuckets(t, "is repeated if its body breaks off", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		store := &signCutter{Store: n.store, cuts: 1}
		_, err := engine.New(store, &engine.Options{OpenBucket: n.open}).MakeExclusive(n.ctx, "near", owningFolders("out/"))
		n.says(err, engine.ErrScopeMismatch, "job owns")
		n.deeplyEqual(store.open, 0)
	})
	withTwoBuckets(t, "its metadata means nothing", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		n.store.ListsMetadata = true
		n.store.Overwrite(farSign, farSignBody, map[string]string{engine.RecordKey: "damaged"})
		n.deeplyEqual(n.overlappingOut(), []string{"job"})
	})
	withTwoBuckets(t, "it was removed since the listing", func(n *twoBucketFixture) {
		n.makeTeam()
		n.store.Overwrite(farSign, farSignBody, nil)
		n.aheadOfFirst("get", farSign, func() { n.store.Remove(farSign) })
		n.deeplyEqual(n.overlappingOut(), []string{"team"})
	})
	withTwoBuckets(t, "only its body shows that a deep prefix is beside ours", func(n *twoBucketFixture) {
		deep := strings.Repeat("d/", 60)
		_, err := n.job().MakeExclusive(n.ctx, "job", owningFolders(deep+"a/"))
		n.is(err, nil)
		n.failFar(engine.ErrDenied)
		n.is(n.makeNear(n.ctx, deep+"a/b/"), engine.ErrScopeMismatch)
		n.is(n.makeNear(n.ctx, deep+"b/"), nil)
	})
	for name, edit := range map[string]*strings.Replacer{
		"its prefix was edited":   strings.NewReplacer("mem/out/", "mem/logs/"),
		"its format is no number": strings.NewReplacer(":1,", `:"one",`),
	} {
		withTwoBuckets(t, name, func(n *twoBucketFixture) {
			n.makeTeam()
			n.store.Overwrite(farSign, edit.Replace(farSignBody), nil)
			n.refusedWhole(n.makeNear(n.ctx, "out/"), engine.Refusal{
				Reason: engine.ErrCorruptRecord, Key: farSign, URL: memHome + farSign, Detail: "delete it, and repeat that scope's init",
			})
		})
	}
}

func TestSignOfANumberedScope(t *testing.T) {
	withTwoBuckets(t, "need not be in a claim's reach, and outlasts the scope", func(n *twoBucketFixture) {
		_, err := n.job().MakeNumbered(n.ctx, "job", memHome+"out/")
		n.is(err, nil)
		open := n.open
		n.open = nil
		n.is(n.claimBuild(n.Context(), n.job(), "job", 1), nil)
		n.is(n.claimBuild(n.Context(), n.job(), "job", 2), nil)
		n.open = open
		_, err = n.job().Leave(n.ctx, farHome, "job", engine.NumberedIssuer())
		n.is(err, nil)
		n.deeplyEqual(n.store.Body(farSign), farSignBody)
	})
}

func TestLeaveRemovesTheSignThatItSees(t *testing.T) {
	withTwoBuckets(t, "if its bucket is in reach", func(n *twoBucketFixture) {
		n.is(n.makeJob(n.ctx), nil)
		open := n.open
		leave := func(open opener) []string {
			n.open = open
			return n.sortedRequests(farSign, func() {
				_, err := n.job().Leave(n.ctx, farHome, "job", jobIssuerID)
				n.is(err, nil)
			})
		}
		n.deeplyEqual(leave(nil), []string(nil))
		n.deeplyEqual(leave(open), []string{"delete", "head"})
		n.deeplyEqual(leave(open), []string{"head"})
	})
}

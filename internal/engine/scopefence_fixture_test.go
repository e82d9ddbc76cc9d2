package engine_test

import (
	"context"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const (
	allSigns = ".s3fence/prefixes/"
	// farSign and farSignBody are a stored format.
	farSign     = allSigns + "mem/out/tzpmy6hzxs6l-qzolxt5hcvk3.json"
	farSignBody = `{"s3fence_sign":1,"scope":"job","home":"s3://far/","prefix":"s3://mem/out/"}` + "\n"
)

type farBucket struct{ *mems3.Store }

func (farBucket) URL(key string) string { return "s3://far/" + key }

type opener = func(context.Context, string) (engine.Store, error)

// A twoBucketFixture is the bucket mem, and the bucket far, which has the fence of the scope "job".
type twoBucketFixture struct {
	*exclusiveFixture
	far  farBucket
	ctx  context.Context
	open opener // of the Guards that are made from now on
	log  strings.Builder
}

func withTwoBuckets(t *testing.T, name string, f func(n *twoBucketFixture)) {
	withoutScopes(t, name, func(e *exclusiveFixture) {
		n := &twoBucketFixture{exclusiveFixture: e, far: farBucket{mems3.New()}, ctx: e.Context()}
		n.open = func(_ context.Context, top string) (engine.Store, error) {
			if s, ok := map[string]engine.Store{"s3://mem/": e.store, "s3://far/": n.far}[top]; ok {
				return s, nil
			}
			return nil, errNoAnswer
		}
		f(n)
	})
}

// guard returns a new process's Guard for the bucket mem.
func (n *twoBucketFixture) guard(o *engine.Options) *engine.Guard {
	return opening(n.exclusiveFixture.guard(o), n.open)
}

// blindly runs f without signs, and without a view of the scopes outside the root at home. Releases
// before 0.5.0 created scopes that way.
func (n *twoBucketFixture) blindly(home string, f func()) {
	deny := func(top string) func(op, key string) error {
		return func(_, key string) error {
			foreign := top != home && n.far.Store != n.store
			if strings.HasPrefix(key, allSigns) || (foreign && strings.HasPrefix(key, allFences)) {
				return engine.ErrNoBucket
			}
			return nil
		}
	}
	near := n.store.SwapBefore(deny(memHome))
	far := n.far.SwapBefore(deny(farHome))
	f()
	n.far.SwapBefore(far)
	n.store.SwapBefore(near)
}

// noOtherBucket is the OpenBucket of a store that has only the Guard's own buckets.
func noOtherBucket(context.Context, string) (engine.Store, error) { return nil, engine.ErrNoBucket }

// job returns a new process's Guard for the bucket far.
func (n *twoBucketFixture) job() *engine.Guard {
	return engine.New(n.far, &engine.Options{OpenBucket: n.open, Logger: slog.New(slog.NewTextHandler(&n.log, &slog.HandlerOptions{Level: slog.LevelWarn})), Owner: engine.Owner{User: "cron"}})
}

func (n *twoBucketFixture) makeJob(ctx context.Context) error {
	_, err := n.job().MakeExclusive(ctx, "job", owningFolders("out/"))
	return err
}

func (n *twoBucketFixture) claimJob() error {
	_, err := n.job().Claim(n.ctx, n.scopeToken(jobIssuerID, "job", 1, "s3://far/"), nil)
	return err
}

// makeNear makes a scope that has its fence at the top of mem.
func (n *twoBucketFixture) makeNear(ctx context.Context, prefix string) error {
	_, err := n.guard(nil).MakeExclusive(ctx, "near", owningFolders(prefix))
	return err
}

// warned checks the warnings since the last call.
func (n *twoBucketFixture) warned(words ...string) {
	n.Helper()
	said := n.log.String()
	n.log.Reset()
	for _, w := range words {
		if !strings.Contains(said, w) {
			n.Errorf("%q lacks %q", said, w)
		}
	}
	if strings.Count(said, "\n") != len(words) {
		n.Errorf("got the warnings %q, want %q", said, words)
	}
}

func (n *twoBucketFixture) says(err, want error, words string) {
	n.Helper()
	n.is(err, want)
	if !strings.Contains(err.Error(), words) {
		n.Errorf("%q lacks %q", err, words)
	}
}

func (n *twoBucketFixture) failFar(err error) {
	n.far.Before = func(string, string) error { return err }
}

const (
	memHome = "s3://mem/"
	farHome = "s3://far/"
)

const allFences = ".s3fence/scopes/"

// withoutScopes runs f as a subtest in fake time, on an empty bucket.
func withoutScopes(t *testing.T, name string, f func(e *exclusiveFixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { f(&exclusiveFixture{T: t, store: punctualStore()}) })
	})
}

func scopeOfFolder(prefix string) string { return scopename.Of("s3://mem/" + prefix) }

// stopsWhenTold takes the first value of seq, and expects no other.
func stopsWhenTold[T any](e *exclusiveFixture, seq iter.Seq2[T, error]) {
	e.Helper()
	var got []error
	seq(func(_ T, err error) bool { got = append(got, err); return false })
	e.deeplyEqual(got, []error{nil})
}

// underRoot returns a new process's Guard for mem, with a root there.
func (n *twoBucketFixture) underRoot(root string) *engine.Guard {
	return n.guard(&engine.Options{Root: root, Owner: engine.Owner{User: "cron"}})
}

// makeTeam makes the scope "team" under team/. It owns out/z/, so its sign is listed after farSign.
func (n *twoBucketFixture) makeTeam() {
	n.Helper()
	_, err := n.underRoot("team/").MakeExclusive(n.ctx, "team", owningFolders("out/z/"))
	n.is(err, nil)
}

// overlappingOut returns what a Guard at the top of mem finds for out/.
func (n *twoBucketFixture) overlappingOut() []string {
	return namesOrReasons(n.guard(nil).Overlapping(n.ctx, memHome+"out/"), func(f *engine.ExclusiveScope) string { return f.Scope })
}

// opening returns a Guard like g that opens other buckets with open, unless g has its own function for that.
func opening(g *engine.Guard, open func(context.Context, string) (engine.Store, error)) *engine.Guard {
	o := g.Options()
	if o.OpenBucket != nil {
		return g
	}
	o.OpenBucket = open
	return engine.New(g.Store(), &o)
}

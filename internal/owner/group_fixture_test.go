package owner_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
)

// The names of their scopes are in this order.
const first, second, third = "s3://data/first/", "s3://data/second/", "s3://more/third/"

const groupTTL = 30 * time.Second

// withEitherCounter runs test with the scopes first, second and third, whose counters are in the buckets or in a table.
func withEitherCounter(t *testing.T, name string, test func(w *ownerFixture)) {
	for _, counter := range []string{"bucket", "table"} {
		withOwnerFixture(t, name+", "+counter, func(w *ownerFixture) {
			w.Cleanup(func() { time.Sleep(time.Hour) }) // a bubble must end empty
			for _, url := range []string{first, second, third} {
				if counter == "table" {
					bucket, prefix, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
					g := engine.New(front.Unseal(w.local.Store(bucket)), nil)
					_, err := issuer.InitExclusive(w.Context(), g, w.local, strings.TrimSuffix(prefix, "/"), issuer.ExclusiveOptions{Owns: []string{url}})
					w.is(err, nil)
				}
				j := w.job()
				w.is(j.start(url), nil)
				j.end(engine.RunSucceeded)
			}
			test(w)
		})
	}
}

// A groupJob is a process that owns its URLs as a group.
type groupJob struct {
	*owner.Group
	w      *ownerFixture
	site   site.Site
	hold   owner.Hold
	lapsed atomic.Bool

	mu sync.Mutex
	// before, unless nil, is called before each change of a lease or a fence. The change fails with its error.
	before func(what, scope string) error
}

func (w *ownerFixture) job() *groupJob {
	j := &groupJob{w: w, site: w.site(), hold: owner.Hold{TTL: groupTTL}}
	j.site.Options.NoWait = false
	owner.Identify(&j.site.Options, "")
	j.site.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
		return site.Bucket{Store: jobBucket{front.Unseal(w.local.Store(name)), j}, Endpoint: site.Local}, nil
	}
	issuerIs(jobTable{w.local, j}, nil)(&j.site)
	return j
}

func (j *groupJob) intercept(before func(what, scope string) error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.before = before
}

// changes reports a change to the job's before. name has the name of a scope.
func (j *groupJob) changes(what, name string) error {
	j.mu.Lock()
	before := j.before
	j.mu.Unlock()
	for _, url := range []string{first, second, third} {
		if before != nil && strings.Contains(name, strings.Split(url, "/")[3]) {
			return before(what, url)
		}
	}
	return nil
}

// cutOff makes the changes of the lease of each URL fail, and no others.
func (j *groupJob) cutOff(urls ...string) {
	j.intercept(func(what, scope string) error {
		if what == "lease" && strings.Contains(strings.Join(urls, " "), scope) {
			return engine.ErrNotSent
		}
		return nil
	})
}

type jobBucket struct {
	engine.Store
	job *groupJob
}

func (b jobBucket) Put(ctx context.Context, key string, r engine.PutRequest) (res engine.PutResult, err error) {
	switch {
	case strings.HasPrefix(key, engine.RootKey("", "counters/")):
		err = b.job.changes("lease", key)
	case strings.HasPrefix(key, engine.RootKey("", "scopes/")):
		err = b.job.changes("fence", key)
	}
	if err != nil {
		return res, err
	}
	return b.Store.Put(ctx, key, r)
}

type jobTable struct {
	*localstack.Local
	job *groupJob
}

func (t jobTable) SwapLease(ctx context.Context, scope string, over engine.WriteID, next issuer.LeaseRecord, claim engine.Record) (issuer.LeaseRecord, error) {
	if err := t.job.changes("lease", scope); err != nil {
		return issuer.LeaseRecord{}, err
	}
	return t.Local.SwapLease(ctx, scope, over, next, claim)
}

// take takes the leases of the URLs.
func (j *groupJob) take(urls ...string) error {
	var queries []owner.Query
	for _, url := range urls {
		queries = append(queries, owner.Query{Name: url, Writes: true})
	}
	scopes, _, err := owner.FindEach(j.w.Context(), j.site, queries)
	if err != nil {
		return err
	}
	j.Group = owner.NewGroup(scopes...)
	j.w.Cleanup(func() { _ = j.Close(j.w.Context(), engine.RunResult{Outcome: engine.RunUnknown}) })
	return j.Take(j.w.Context(), owner.GroupOptions{
		Plan: func(ctx context.Context, s *owner.Scope) (owner.Options, error) { return s.Plan(ctx, j.hold) },
		Take: func(ctx context.Context, s *owner.Scope, g *engine.Guard, opts owner.Options) (*owner.Owner, error) {
			opts.Run = true
			return s.Take(ctx, g, opts)
		},
		OnLapse: j.lapsed.Store,
	})
}

func (j *groupJob) claim() error {
	if err := j.Claim(j.w.Context(), nil); err != nil {
		return err
	}
	return j.Confirmed()
}

func (j *groupJob) start(urls ...string) error {
	if err := j.take(urls...); err != nil {
		return err
	}
	return j.claim()
}

// write writes one key in each scope, and returns the first error.
func (j *groupJob) write() error {
	for _, m := range j.Members {
		key := strings.SplitN(m.Scope.URL, "/", 4)[3] + "k"
		if _, err := m.Session.Put(j.w.Context(), key, engine.Bytes([]byte(m.Owner.Token.String())), nil); err != nil {
			return err
		}
	}
	return nil
}

func (j *groupJob) end(outcome engine.RunOutcome) {
	j.w.Helper()
	j.w.is(j.Close(j.w.Context(), engine.RunResult{Outcome: outcome}), nil)
}

// runs returns the runs of the scope of url, newest first.
func (w *ownerFixture) runs(url string) []engine.Run {
	w.Helper()
	s, err := owner.Find(w.Context(), w.job().site, owner.Query{Name: url})
	w.is(err, nil)
	g, err := s.RootGuard(w.Context())
	w.is(err, nil)
	h, err := g.History(w.Context(), "", s.Name)
	w.is(err, nil)
	return h.Runs
}

// takes checks that f takes from least to most.
func (w *ownerFixture) takes(least, most time.Duration, f func()) {
	w.Helper()
	begun := time.Now()
	f()
	if took := time.Since(begun); took < least || took > most {
		w.Errorf("it took %v, want %v to %v", took, least, most)
	}
}

package owner_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

// A hooked bucket calls before ahead of each request.
type hooked struct {
	*bucket
	before func()
}

func (h hooked) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	h.before()
	return h.bucket.Head(ctx, key, o)
}

func (h hooked) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	h.before()
	return h.bucket.Get(ctx, key, o)
}

func (h hooked) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	h.before()
	return h.bucket.Put(ctx, key, r)
}

func (h hooked) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	h.before()
	return h.bucket.List(ctx, o)
}

// claimURL lets a process claim the scope of a file or a prefix, and calls before ahead of each request.
func (w *ownerFixture) claimURL(url string, before func()) error {
	ctx := w.Context()
	at := w.site()
	at.Bucket = func(context.Context, string) (site.Bucket, error) {
		return site.Bucket{Store: hooked{w.bucket, before}, Endpoint: site.Local}, nil
	}
	s, err := owner.Find(ctx, at, owner.Query{Name: url, File: !strings.HasSuffix(url, "/")})
	if err != nil {
		return err
	}
	g, err := s.Guard(ctx, "data")
	if err != nil {
		return err
	}
	o, err := s.Take(ctx, g, owner.Options{})
	if err == nil {
		err = o.Claim(ctx)
	}
	return errors.Join(err, o.Close(ctx))
}

// deepPrefix returns a prefix that does not fit in a scope's name, and that this process has never seen.
func deepPrefix() string { return top + rand.Text() + strings.Repeat("/deep", 14) + "/" }

// An unlisted bucket has empty listings, so a process learns nothing about other scopes from it.
type unlisted struct{ *bucket }

func (unlisted) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(func(engine.Listed, error) bool) {}
}

func TestDeepSiblingsAreReadOnce(t *testing.T) {
	withOwnerFixture(t, "ten siblings", func(w *ownerFixture) {
		cost := func(url string) int64 {
			var requests atomic.Int64
			w.is(w.claimURL(url, func() { requests.Add(1) }), nil)
			return requests.Load()
		}
		alone := cost(deepPrefix() + "a")
		prefix := deepPrefix()
		for i := range 10 {
			url := fmt.Sprint(prefix, i, "/")
			_, err := engine.New(unlisted{w.bucket}, nil).MakeNumbered(w.Context(), scopename.Of(url), url)
			w.is(err, nil)
		}
		cold := cost(prefix+"a") - alone
		warm := cost(prefix+"b") - alone // only a is new to the process
		if cold != 10 || warm != 1 {
			w.Errorf("%d more requests with 10 siblings and then %d with 11, want 10 and 1", cold, warm)
		}
		w.is(w.claimURL(prefix, func() {}), engine.ErrScopeMismatch)
		w.is(w.claimURL(prefix+"a/below", func() {}), engine.ErrScopeMismatch)
	})
}

// The competitor starts at each round trip of the other's first use, and is either as fast or takes no time.
func TestFileRacesItsParentPrefix(t *testing.T) {
	const trip = 25 * time.Millisecond
	for name, urls := range map[string][2]string{"file first": {"a.csv", ""}, "prefix first": {"", "a.csv"}} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			outcomes := make(map[[2]bool]int)
			for start := trip / 2; start < 30*trip; start += testsize.OrQuick(trip, 7*trip) {
				for _, latency := range []time.Duration{0, trip} {
					for _, prefix := range []string{top + rand.Text() + "/", deepPrefix()} {
						var errs [2]error
						var racing sync.WaitGroup
						racing.Go(func() { errs[0] = w.claimURL(prefix+urls[0], func() { time.Sleep(trip) }) })
						time.Sleep(start)
						errs[1] = w.claimURL(prefix+urls[1], func() { time.Sleep(latency) })
						racing.Wait()
						for i, err := range errs {
							if err != nil {
								w.is(err, engine.ErrScopeMismatch)
							}
							if again := w.claimURL(prefix+urls[i], func() {}); (again == nil) != (err == nil) {
								w.Fatalf("rival after %v: first %v, then %v", start, err, again)
							}
						}
						outcomes[[2]bool{errs[0] == nil, errs[1] == nil}]++
					}
				}
			}
			w.Log("races by who became an owner:", outcomes)
			if outcomes[[2]bool{true, true}] > 0 || outcomes[[2]bool{true, false}] == 0 || outcomes[[2]bool{false, true}] == 0 {
				w.Error("each must win some races, and never both")
			}
		})
	}
}

// A first use relies on the search that found no scope, although that result may be out of date.
func TestScopeAppearsAfterTheSearch(t *testing.T) {
	withOwnerFixture(t, "the same scope is joined", func(w *ownerFixture) {
		s := w.find(reports)
		first := w.own(reports)
		o, err := w.take(s, owner.Options{})
		w.is(err, nil)
		if o.Token.Issuer() != first.Issuer() || o.Token.Number() != 2 {
			w.Errorf("got %v after %v", o.Token, first)
		}
	})
	withOwnerFixture(t, "a named scope of the same prefix is joined", func(w *ownerFixture) {
		s := w.find(reports)
		w.exclusive()
		o, err := w.take(s, owner.Options{})
		w.is(err, nil)
		if o.Token.Scope() != "job" {
			w.Errorf("got %v", o.Token)
		}
	})
	withOwnerFixture(t, "an old search is repeated before anything is written", func(w *ownerFixture) {
		s := w.find(reports)
		w.own(reports + "day/")
		time.Sleep(time.Minute)
		_, err := w.take(s, owner.Options{})
		w.is(err, engine.ErrScopeMismatch)
		_, err = w.bucket.Head(w.Context(), engine.ScopeKey("", "counters", s.Name), engine.HeadOptions{})
		w.is(err, engine.ErrNotFound)
	})
}

package scope_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

// initPrefix runs init for the scope "app" with one prefix. before is called before each request to any bucket.
func (w *scopeFixture) initPrefix(setup scope.Setup, url string, before func()) error {
	at := w.site(nil)
	at.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
		store := &watched{Store: front.Unseal(w.local.Store(name)), before: func(int64, string, string) error {
			before()
			return nil
		}}
		return site.Bucket{Store: store, Endpoint: site.Local}, nil
	}
	setup.Name = "app"
	setup.Owns = []string{url}
	setup.MayHaveIssuer = func(context.Context) bool { return false }
	_, err := w.initWith(at, setup)
	return err
}

// Staging's init is paused before each of its requests, while production's init does all of its work.
func TestConcurrentInitsJoinNoPrefixes(t *testing.T) {
	const production = "s3://data/production/"
	for name, tt := range map[string]struct {
		staging       string
		first, second scope.Setup
	}{
		"counted":     {staging: "s3://data/staging/"},
		"two buckets": {staging: "s3://staging/app/"},
		"numbered":    {"s3://data/staging/", scope.Setup{Numbered: true}, scope.Setup{Numbered: true}},
		"at a number": {
			"s3://data/staging/", scope.Setup{Numbered: true, Number: engine.Number{Run: 7}}, scope.Setup{Numbered: true, Number: engine.Number{Run: 5}},
		},
	} {
		for pause, reached := int64(1), true; reached; pause += testsize.OrQuick(testsize.Pick[int64](2, 1), 7) {
			withScopeFixture(t, fmt.Sprint(name, " ", pause), func(w *scopeFixture) {
				var requests atomic.Int64
				var second error
				first := w.initPrefix(tt.first, tt.staging, func() {
					if requests.Add(1) == pause {
						second = w.initPrefix(tt.second, production, func() {})
					}
				})
				if reached = requests.Load() >= pause; !reached {
					return
				}
				winner, lost := tt.staging, second
				if first != nil {
					winner, lost = production, first
					w.is(second, nil)
				}
				w.is(lost, engine.ErrScopeMismatch)

				home, err := w.local.Home(w.Context(), "app")
				w.is(err, nil)
				g := w.process(nil)
				if home == "s3://staging/" {
					g = engine.New(front.Unseal(w.local.Store("staging")), nil)
				}
				fence, err := g.ExclusiveScope(w.Context(), "", "app")
				w.is(err, nil)
				if !slices.Equal(fence.Owns, []string{winner}) {
					w.Errorf("the scope owns %v, want only %s", fence.Owns, winner)
				}
			})
		}
	}
}

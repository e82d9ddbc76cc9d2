package scope_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

func TestAuditReadsAFenceOnce(t *testing.T) {
	for name, run := range map[string]int64{"with a counter": 0, "numbered": 7} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			s := w.mustOwn(reports, run)
			g := w.process(nil)
			at := site.New(site.Site{Bucket: func(context.Context, string) (site.Bucket, error) { return site.Bucket{Store: g.Store()}, nil }})
			l, err := scope.NewLookup(w.Context(), at, g, false)
			w.is(err, nil)
			f, err := l.Exclusive(w.Context(), s.Name)
			w.is(err, nil)
			if n := g.Store().(*watched).requests.Load(); n != 1 || !f.Covers(reports) {
				w.Errorf("%d requests for a fence that owns %q", n, f.Owns)
			}

			key := engine.ScopeFenceKey("", s.Name)
			w.lose(key)
			_, err = l.Exclusive(w.Context(), s.Name)
			w.is(err, engine.ErrFenceLost)
			w.plain(key)
			_, err = l.Exclusive(w.Context(), s.Name)
			w.is(err, engine.ErrCorruptRecord)
		})
	}
}

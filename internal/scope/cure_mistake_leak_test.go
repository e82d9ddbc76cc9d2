package scope_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// drained counts the Guards that are released.
type drained struct {
	engine.Store
	n *int
}

func (d drained) Drain(context.Context) { *d.n++ }

// A gateway looks for a mistake whenever it refuses a write under another prefix, and it may run for months.
func TestLookingForAMistakeKeepsNoGuard(t *testing.T) {
	withScopeFixture(t, "", func(w *scopeFixture) {
		w.mustOwn(reports, 0)
		kept := 0
		at := site.New(site.Site{
			Bucket: func(context.Context, string) (site.Bucket, error) {
				return site.Bucket{Store: drained{front.Unseal(w.local.Store("data")), &kept}}, nil
			},
			Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
		})
		writer := scope.Writer{Scope: "other", Configured: at, Site: at}
		if writer.Mistake(w.Context(), reports) == nil || writer.Mistake(w.Context(), "s3://data/free/") != nil {
			w.Error("only the prefix that has an owner is a mistake")
		}
		w.is(at.Release(w.Context()), nil)
		if kept > 0 {
			w.Error("the site has kept Guards")
		}
	})
}

package hint

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
)

// drained counts the Guards that are released.
type drained struct {
	engine.Store
	n *int
}

func (d drained) Drain(context.Context) { *d.n++ }

const reports = "s3://data/reports/"

// withReports returns a site whose bucket has a scope for reports. kept counts the Guards that the site releases.
func withReports(t *testing.T, kept *int) site.Site {
	t.Helper()
	local, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = local.Close() })
	store := front.Unseal(local.Store("data"))
	if _, err := engine.New(store, nil).MakeNumbered(t.Context(), "reports", reports); err != nil {
		t.Fatal(err)
	}
	return site.New(site.Site{
		Bucket: func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: drained{store, kept}}, nil
		},
		Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
	})
}

// The search for a key's scope reads a fence for each parent prefix, and a job may write many such keys.
func TestNoSearchForTheScopeOfADeepKey(t *testing.T) {
	l := Lookups{Site: withReports(t, new(int))}
	s := &owner.Scope{Name: "other", Site: l.Site}
	for depth, searched := range map[int]bool{3: true, 400: false} {
		if _, fact := l.outside(s, []string{"s3://data/logs/"}, reports+strings.Repeat("a/", depth)+"k"); (fact != "") != searched {
			t.Errorf("the fact at depth %d is %q", depth, fact)
		}
	}
}

// A gateway looks for a mistake whenever it refuses a write under another prefix, and it may run for months.
func TestLookingForAMistakeKeepsNoGuard(t *testing.T) {
	kept := 0
	at := withReports(t, &kept)
	w := refusedWriter{scope: "other", site: at}
	if w.compare(t.Context(), at, reports) == nil || w.compare(t.Context(), at, "s3://data/free/") != nil {
		t.Error("only the prefix that has an owner is a mistake")
	}
	if err := at.Release(t.Context()); err != nil || kept > 0 {
		t.Errorf("the site has kept %d Guards: %v", kept, err)
	}
}

package scope_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/testhelp/stubtable"
)

// siteWithTable returns a new process's site, whose user has passed the issuer chosen.
func (w *scopeFixture) siteWithTable(table *stubtable.Table, chosen string) *site.Site {
	at := w.site(nil)
	at.Table, at.Chosen = table.Open, chosen
	return &at
}

// beginInTable is a first use of reports that stops after its pointer.
func (w *scopeFixture) beginInTable(table *stubtable.Table) error {
	_, err := w.siteWithTable(table, "").For(scopename.Of(reports)).CreateInTable(w.Context())
	return err
}

func TestFirstUsePutsTheCounterWhereItWasChosen(t *testing.T) {
	for name, c := range map[string]struct {
		chosen string
		begun  bool
		items  int
	}{
		"no table":                    {},
		"a table":                     {chosen: dynamo.Scheme + stubtable.Name, items: 1},
		"another first use chose one": {begun: true, items: 1},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			var table stubtable.Table
			if c.begun {
				w.is(w.beginInTable(&table), nil)
			}
			s, err := scope.Use(w.Context(), w.process(nil), reports, scope.UseOptions{Site: w.siteWithTable(&table, c.chosen)})
			w.is(err, nil)
			_, id, _, err := w.siteWithTable(&table, "").Peek(w.Context(), s.Name)
			w.is(err, nil)
			w.equal(s.Fence.Issuer, id)
			w.equal(table.Len(), c.items)
			w.equal(pointer.IsID(id), c.items > 0)
		})
	}
}

func TestFirstUseWithoutASiteLosesToAPointer(t *testing.T) {
	withScopeFixture(t, "after its checks", func(w *scopeFixture) {
		var table stubtable.Table
		var begun atomic.Bool
		g := w.process(func(_ int64, verb, key string) error {
			if verb == "PUT" && strings.Contains(key, "/counters/") && !begun.Swap(true) {
				return w.beginInTable(&table)
			}
			return nil
		})
		_, err := scope.Use(w.Context(), g, reports, scope.UseOptions{})
		w.says(err, engine.ErrIssuerRefuses, "its counter is in a table")
	})
}

func TestDeniedCounterIsNotSoughtInATable(t *testing.T) {
	withScopeFixture(t, "with a site", func(w *scopeFixture) {
		_, err := scope.Use(w.Context(), w.denying("PUT"), reports, scope.UseOptions{Site: w.siteWithTable(new(stubtable.Table), "")})
		w.is(err, engine.ErrDenied)
	})
}

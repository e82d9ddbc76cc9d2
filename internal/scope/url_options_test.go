package scope_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

func TestPrefixMustFitInAKeyWithItsSlash(t *testing.T) {
	for n, fits := range map[int]bool{engine.MaxKey - 1: true, engine.MaxKey: false} {
		if _, err := scope.Folder("s3://data/" + strings.Repeat("a", n)); (err == nil) != fits {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}

func TestOptionsDecideAFirstUse(t *testing.T) {
	expires := func(context.Context, string, string) error { return io.EOF }
	for name, c := range map[string]struct {
		object string
		opts   scope.UseOptions
		want   error
	}{
		"a prefix that is an object":   {object: "reports", want: engine.ErrInvalid},
		"a file that exists":           {object: "reports", opts: scope.UseOptions{File: true}},
		"a prefix with objects":        {object: "reports/a"},
		"a file with objects below it": {object: "reports/a", opts: scope.UseOptions{File: true, OnlyFile: true}, want: engine.ErrInvalid},
		"an invalid number":            {opts: scope.UseOptions{Numbered: true, Number: engine.Number{Run: -1}}, want: engine.ErrMalformedToken},
		"a fence that would expire":    {opts: scope.UseOptions{Numbered: true, CheckExpiry: expires}, want: io.EOF},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			if c.object != "" {
				w.plain(c.object)
			}
			_, err := scope.Use(w.Context(), w.process(nil), reports, c.opts)
			w.is(err, c.want)
			w.equal(w.keys(engine.OwnPrefix) != nil, c.want == nil)
		})
	}
}

func TestScopeThatAppearsAfterTheSearchKeepsTheSite(t *testing.T) {
	withScopeFixture(t, "with an owner", func(w *scopeFixture) {
		absent, err := scope.Find(w.Context(), w.process(nil), reports)
		w.is(err, nil)
		w.mustOwn(reports, 0)
		at := w.site(nil)
		s, err := scope.Use(w.Context(), w.process(nil), reports, scope.UseOptions{Found: &absent, Site: &at})
		w.is(err, nil)
		w.equal(s.Site, &at)
	})
}

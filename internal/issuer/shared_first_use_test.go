package issuer_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// A listingStore calls before ahead of each listing of the scope's prefix.
type listingStore struct {
	engine.Store
	before func()
}

func (s listingStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if o.Prefix == "out/" {
		s.before()
	}
	return s.Store.List(ctx, o)
}

// Another process creates the scope and writes in it, after this one has found no counter, and before one of its listings.
func TestInitSharedFindsItsRivalsObjects(t *testing.T) {
	eachIssuer(t, func(_ *testing.T, inWorld func(func(*world))) {
		for n, overtaken := int64(1), true; overtaken; n++ {
			inWorld(func(w *world) {
				var listings atomic.Int64
				overtake := func() {
					if listings.Add(1) == n && !slices.Contains(w.keys(true), engine.ScopeFenceKey("", "uploads")) {
						w.mustInit("uploads", out)
						w.puts(w.issue("uploads"), one, "out/k", nil)
					}
				}
				o := w.guard(one).Options()
				g := engine.New(listingStore{w.store(one), overtake}, &o)
				made, err := issuer.InitShared(w.Context(), g, w.open(), "uploads", issuer.SharedOptions{Owns: []string{out}})
				if err != nil || len(made.Others) > 0 {
					w.Errorf("overtaken before listing %d: %+v, %v", n, made, err)
				}
				overtaken = listings.Load() >= n
			})
		}
	})
}

func TestFirstUseConvertsNothing(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		oldTokens(w.T, w.open(), "uploads", 2)
		w.changesNothing(func() {
			if _, err := w.init("uploads", issuer.SharedOptions{Owns: []string{out}, FirstUse: true}); !errors.Is(err, engine.ErrUnconverted) {
				w.Error(err)
			}
		})
	})
}

package issuer_test

import (
	"context"
	"errors"
	"iter"
	"sync"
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

// Another process creates the scope and writes in it, after this one has found no counter.
func TestInitSharedFindsItsRivalsObjects(t *testing.T) {
	withEachScope(t, func(w *world, scope, asked string) {
		overtake := sync.OnceFunc(func() {
			w.mustInit(scope, out)
			w.puts(w.issue(asked), one, "out/k", nil)
		})
		o := w.guard(one).Options()
		g := engine.New(listingStore{w.store(one), overtake}, &o)
		made, err := issuer.InitShared(w.Context(), g, w.open(), scope, issuer.SharedOptions{Owns: []string{out}})
		if err != nil || made.Created || len(made.Others) > 0 {
			w.Errorf("%+v, %v", made, err)
		}
		w.has("out/k")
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

package guard_test

import (
	"reflect"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/s3store"
)

// A program that could override a store's requests could shorten a safety wait.
func TestStoresShowNoRequests(t *testing.T) {
	for _, store := range []reflect.Type{reflect.TypeFor[guard.Store](), reflect.TypeFor[*s3store.Store](), reflect.TypeFor[*s3store.MinIOStore]()} {
		for method := range store.Methods() {
			if method.IsExported() && method.Name != "Guard" {
				t.Errorf("%s has the method %s", store, method.Name)
			}
		}
	}
	if reflect.TypeFor[*mems3.Store]().Implements(reflect.TypeFor[guard.Store]()) {
		t.Error("any type with the engine's methods is a guard.Store")
	}
}

// renamed has a method of the engine's stores.
type renamed struct{ guard.Store }

func (renamed) URL(string) string { return "s3://other/" }

func TestWrapperOfAStoreIsBypassed(t *testing.T) {
	local, remove := embedded()
	defer remove()
	g := guard.New(renamed{local.Store("bucket")}, nil)
	tok, err := g.Issue(t.Context(), local, "scope")
	if err != nil {
		t.Fatal(err)
	}
	if res, err := g.Put(t.Context(), tok, "key", guard.Bytes(nil), nil); err != nil || res.URL != "s3://bucket/key" {
		t.Errorf("wrote to %s: %v", res.URL, err)
	}
}

func TestAdopt(t *testing.T) {
	ctx := t.Context()
	local, remove := embedded()
	defer remove()
	store := local.Store("bucket")
	if _, err := front.Unseal(store).Put(ctx, "key", engine.PutRequest{Condition: engine.IfAbsent(), Body: guard.Bytes([]byte("plain"))}); err != nil {
		t.Fatal(err)
	}
	g := guard.New(store, nil)
	defer g.Release(ctx)
	exclusive(g, local, "scope")
	tok, err := g.Issue(ctx, local, "scope")
	if err != nil {
		t.Fatal(err)
	}
	if res, err := g.Adopt(ctx, tok, "key", nil); err != nil || res.Outcome != guard.Adopted {
		t.Errorf("Adopt: %s, %v", res.Outcome, err)
	}
}

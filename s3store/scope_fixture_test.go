package s3store_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
)

// testID is the issuer id of scope "s".
var testID = engine.IssuerID{1}

// renamed is a store in memory with the URLs of another.
type renamed struct {
	engine.Store
	url func(key string) string
}

func (r renamed) URL(key string) string { return r.url(key) }

// fenceInMemory is a root store that has its fences in memory, so that a scripted server need not serve them.
type fenceInMemory struct {
	engine.Store
	fences engine.Store
}

func (f fenceInMemory) route(key string) (engine.Store, string) {
	if i := strings.Index(key, engine.OwnPrefix+"scopes/"); i >= 0 {
		return f.fences, key[i:]
	}
	return f.Store, key
}

func (f fenceInMemory) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s, key := f.route(key)
	return s.Get(ctx, key, o)
}

func (f fenceInMemory) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	s, key := f.route(key)
	return s.Head(ctx, key, o)
}

func (f fenceInMemory) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	s, key := f.route(key)
	return s.Put(ctx, key, r)
}

// inScope returns o for a Guard that writes in the shared scope "s", which owns the bucket of s. The store gets only the
// requests for the objects, and for the profile.
func inScope(t testing.TB, s engine.Store, o engine.Options) *engine.Options {
	t.Helper()
	root := cmp.Or(o.RootStore, s)
	fences := renamed{mems3.New(), root.URL}
	o.Issuer = sharedscope.New(t, fences, testID, "s").Of
	o.RootStore = fenceInMemory{root, fences}
	return &o
}

// scopedGuard returns a Guard in that scope, for a store that needs no test.
func scopedGuard(t testing.TB, s engine.Store, o engine.Options) *engine.Guard {
	t.Helper()
	return vouched.Guard(s, inScope(t, s, o))
}

// owningGuard is scopedGuard for the exclusive scope "s". It also returns the token of its owner.
func owningGuard(t testing.TB, s engine.Store, o engine.Options) (*engine.Guard, engine.Token) {
	t.Helper()
	fences := renamed{mems3.New(), s.URL}
	maker := vouched.Guard(fences, nil)
	if _, err := maker.MakeExclusive(t.Context(), "s", engine.ExclusiveOptions{Issuer: testID, Owns: []string{s.URL("")}}); err != nil {
		t.Fatal(err)
	}
	tok, err := engine.NewToken(testID, "s", 48)
	if err == nil {
		tok, err = tok.Exclusive(maker.Home())
	}
	if err == nil {
		_, err = maker.Claim(t.Context(), tok, nil)
	}
	if err := errors.Join(err, maker.Release(t.Context())); err != nil {
		t.Fatal(err)
	}

	o.RootStore = fenceInMemory{s, fences}
	g := vouched.Guard(s, &o)
	t.Cleanup(func() {
		if err := g.Release(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	return g, tok
}

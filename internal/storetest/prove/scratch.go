package prove

import (
	"context"
	"io"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// A scratch store hides the bucket's top-level .s3fence/ prefix, through which scopes find each other.
// A scenario's scope may be inside a prefix that a real scope owns, and must not write a sign there.
type scratch struct{ engine.Store }

func hidden(key string) bool { return strings.HasPrefix(key, engine.OwnPrefix) }

// Head implements [engine.Store].
func (s scratch) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	if hidden(key) {
		return engine.Object{}, engine.ErrNotFound
	}
	return s.Store.Head(ctx, key, opts)
}

// Get implements [engine.Store].
func (s scratch) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if hidden(key) {
		return engine.Object{}, nil, engine.ErrNotFound
	}
	return s.Store.Get(ctx, key, opts)
}

// Put implements [engine.Store].
func (s scratch) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if hidden(key) {
		return engine.PutResult{}, nil
	}
	return s.Store.Put(ctx, key, req)
}

// List implements [engine.Store].
func (s scratch) List(ctx context.Context, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if hidden(opts.Prefix) {
		return func(func(engine.Listed, error) bool) {}
	}
	return s.Store.List(ctx, opts)
}

package prove

import (
	"context"
	"io"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// A scratch store hides the bucket's top-level .s3fence/ prefix, through which scopes find each other.
// A scenario's scope may be inside a prefix that a real scope owns, and must not write a sign there.
type scratch struct{ guard.Store }

func hidden(key string) bool { return strings.HasPrefix(key, guard.OwnPrefix) }

// Get implements [guard.Store].
func (s scratch) Get(ctx context.Context, key string, opts guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	if hidden(key) {
		return guard.Object{}, nil, guard.ErrNotFound
	}
	return s.Store.Get(ctx, key, opts)
}

// Put implements [guard.Store].
func (s scratch) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	if hidden(key) {
		return guard.PutResult{}, nil
	}
	return s.Store.Put(ctx, key, req)
}

// List implements [guard.Store].
func (s scratch) List(ctx context.Context, opts guard.ListOptions) iter.Seq2[guard.Listed, error] {
	if hidden(opts.Prefix) {
		return func(func(guard.Listed, error) bool) {}
	}
	return s.Store.List(ctx, opts)
}

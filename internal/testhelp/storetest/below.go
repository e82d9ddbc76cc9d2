package storetest

import (
	"context"
	"io"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// Below returns a view of the objects below a prefix, with keys relative to the prefix. Use it
// to run the suite in a bucket that holds other objects: use a new prefix for each call of
// [Harness].Open.
func Below(s guard.Store, prefix string) guard.Store {
	if _, ok := s.(guard.LimitedDeleter); ok {
		return limitedBelow{below{s, prefix}}
	}
	return below{s, prefix}
}

type limitedBelow struct{ below }

// DeleteWithin implements guard.LimitedDeleter.
func (b limitedBelow) DeleteWithin(ctx context.Context, key string, req guard.DeleteRequest) (guard.PutResult, error) {
	return b.Store.(guard.LimitedDeleter).DeleteWithin(ctx, b.key(key), req)
}

type below struct {
	guard.Store
	prefix string
}

// Head implements guard.Store.
func (b below) Head(ctx context.Context, key string, opts guard.HeadOptions) (guard.Object, error) {
	return b.Store.Head(ctx, b.key(key), opts)
}

// Get implements guard.Store.
func (b below) Get(ctx context.Context, key string, opts guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	return b.Store.Get(ctx, b.key(key), opts)
}

// Put implements guard.Store.
func (b below) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	return b.Store.Put(ctx, b.key(key), req)
}

// List implements guard.Store.
func (b below) List(ctx context.Context, opts guard.ListOptions) iter.Seq2[guard.Listed, error] {
	if opts.StartAfter != "" {
		opts.StartAfter = b.prefix + opts.StartAfter
	}
	opts.Prefix = b.prefix + opts.Prefix
	return func(yield func(guard.Listed, error) bool) {
		for l, err := range b.Store.List(ctx, opts) {
			l.Key = strings.TrimPrefix(l.Key, b.prefix)
			if !yield(l, err) {
				return
			}
		}
	}
}

// Tags implements guard.Store.
func (b below) Tags(ctx context.Context, key, versionID string) (map[string]string, error) {
	return b.Store.Tags(ctx, b.key(key), versionID)
}

// CreateUpload implements guard.Store.
func (b below) CreateUpload(ctx context.Context, key string, req guard.UploadRequest) (guard.Upload, error) {
	up, err := b.Store.CreateUpload(ctx, b.key(key), req)
	return b.inside(up), err
}

// UploadPart implements guard.Store.
func (b below) UploadPart(ctx context.Context, up guard.Upload, number int, body guard.Body) (guard.Part, error) {
	return b.Store.UploadPart(ctx, b.outside(up), number, body)
}

// CopyPart implements guard.Store.
func (b below) CopyPart(ctx context.Context, up guard.Upload, number int, src guard.CopySource) (guard.Part, error) {
	src.Key = b.key(src.Key)
	return b.Store.CopyPart(ctx, b.outside(up), number, src)
}

// CompleteUpload implements guard.Store.
func (b below) CompleteUpload(ctx context.Context, up guard.Upload, req guard.CompleteRequest) (guard.PutResult, error) {
	return b.Store.CompleteUpload(ctx, b.outside(up), req)
}

// AbortUpload implements guard.Store.
func (b below) AbortUpload(ctx context.Context, up guard.Upload) error {
	return b.Store.AbortUpload(ctx, b.outside(up))
}

// Uploads implements guard.Store.
func (b below) Uploads(ctx context.Context, prefix string) iter.Seq2[guard.Upload, error] {
	return func(yield func(guard.Upload, error) bool) {
		for up, err := range b.Store.Uploads(ctx, b.prefix+prefix) {
			if !yield(b.inside(up), err) {
				return
			}
		}
	}
}

// Delete implements guard.Store.
func (b below) Delete(ctx context.Context, key string) error {
	return b.Store.Delete(ctx, b.key(key))
}

// URL implements guard.Store.
func (b below) URL(key string) string { return b.Store.URL(b.prefix + key) }

// key maps a key to the underlying store's key. An empty key stays empty, so that the store rejects it.
func (b below) key(key string) string {
	if key == "" {
		return ""
	}
	return b.prefix + key
}

func (b below) inside(up guard.Upload) guard.Upload {
	up.Key = strings.TrimPrefix(up.Key, b.prefix)
	return up
}

func (b below) outside(up guard.Upload) guard.Upload {
	up.Key = b.key(up.Key)
	return up
}

package storesuite

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// Below returns a view of the objects below a prefix, with keys relative to the prefix. Use it
// to run the suite in a bucket that holds other objects: use a new prefix for each call of
// [Harness].Open.
func Below(s engine.Store, prefix string) engine.Store { return below{s, prefix} }

type below struct {
	engine.Store
	prefix string
}

// Head implements engine.Store.
func (b below) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	return b.Store.Head(ctx, b.key(key), opts)
}

// Get implements engine.Store.
func (b below) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	return b.Store.Get(ctx, b.key(key), opts)
}

// Put implements engine.Store.
func (b below) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	return b.Store.Put(ctx, b.key(key), req)
}

// List implements engine.Store.
func (b below) List(ctx context.Context, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if opts.StartAfter != "" {
		opts.StartAfter = b.prefix + opts.StartAfter
	}
	opts.Prefix = b.prefix + opts.Prefix
	return func(yield func(engine.Listed, error) bool) {
		for l, err := range b.Store.List(ctx, opts) {
			l.Key = strings.TrimPrefix(l.Key, b.prefix)
			if !yield(l, err) {
				return
			}
		}
	}
}

// Tags implements engine.Store.
func (b below) Tags(ctx context.Context, key, versionID string) (map[string]string, error) {
	return b.Store.Tags(ctx, b.key(key), versionID)
}

// CreateUpload implements engine.Store.
func (b below) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	up, err := b.Store.CreateUpload(ctx, b.key(key), req)
	return b.inside(up), err
}

// UploadPart implements engine.Store.
func (b below) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	return b.Store.UploadPart(ctx, b.outside(up), number, body)
}

// CopyPart implements engine.Store.
func (b below) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	src.Key = b.key(src.Key)
	return b.Store.CopyPart(ctx, b.outside(up), number, src)
}

// CompleteUpload implements engine.Store.
func (b below) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	return b.Store.CompleteUpload(ctx, b.outside(up), req)
}

// AbortUpload implements engine.Store.
func (b below) AbortUpload(ctx context.Context, up engine.Upload) error {
	return b.Store.AbortUpload(ctx, b.outside(up))
}

// Uploads implements engine.Store.
func (b below) Uploads(ctx context.Context, prefix string) iter.Seq2[engine.Upload, error] {
	return func(yield func(engine.Upload, error) bool) {
		for up, err := range b.Store.Uploads(ctx, b.prefix+prefix) {
			if !yield(b.inside(up), err) {
				return
			}
		}
	}
}

// Delete implements engine.Store.
func (b below) Delete(ctx context.Context, key string) error {
	return b.Store.Delete(ctx, b.key(key))
}

// DeleteWithin implements engine.Store.
func (b below) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	return b.Store.DeleteWithin(ctx, b.key(key), req)
}

// DeleteVersion implements engine.Store.
func (b below) DeleteVersion(ctx context.Context, key, versionID string) error {
	return b.Store.DeleteVersion(ctx, b.key(key), versionID)
}

// StreamPart implements engine.Store.
func (b below) StreamPart(ctx context.Context, up engine.Upload, number int, r io.Reader, size int64) (engine.Part, error) {
	return b.Store.StreamPart(ctx, b.outside(up), number, r, size)
}

// Annotated implements engine.Store.
func (b below) Annotated(ctx context.Context, key, versionID string) (bool, error) {
	return b.Store.Annotated(ctx, b.key(key), versionID)
}

// Grants implements engine.Store.
func (b below) Grants(ctx context.Context, key, versionID string) ([]engine.Grant, error) {
	return b.Store.Grants(ctx, b.key(key), versionID)
}

// Profile implements engine.Store. The bucket's profile is outside the view.
func (below) Profile(engine.Store, string, *slog.Logger) engine.ProfileSource { return nil }

// URL implements engine.Store.
func (b below) URL(key string) string { return b.Store.URL(b.prefix + key) }

// key maps a key to the underlying store's key. An empty key stays empty, so that the store rejects it.
func (b below) key(key string) string {
	if key == "" {
		return ""
	}
	return b.prefix + key
}

func (b below) inside(up engine.Upload) engine.Upload {
	up.Key = strings.TrimPrefix(up.Key, b.prefix)
	return up
}

func (b below) outside(up engine.Upload) engine.Upload {
	up.Key = b.key(up.Key)
	return up
}

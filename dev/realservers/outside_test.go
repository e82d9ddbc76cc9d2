package realservers

import (
	"context"
	"io"

	"github.com/s3fence/s3fence/internal/engine"
)

// An outsideStore makes the requests of a counter through bubble.Outside.
type outsideStore struct {
	engine.Store
	outside func(func())
}

func (s outsideStore) Head(ctx context.Context, key string, o engine.HeadOptions) (obj engine.Object, err error) {
	s.outside(func() { obj, err = s.Store.Head(context.WithoutCancel(ctx), key, o) })
	return obj, err
}

func (s outsideStore) Get(ctx context.Context, key string, o engine.ReadOptions) (obj engine.Object, body io.ReadCloser, err error) {
	s.outside(func() { obj, body, err = s.Store.Get(context.WithoutCancel(ctx), key, o) })
	return obj, body, err
}

func (s outsideStore) Put(ctx context.Context, key string, req engine.PutRequest) (res engine.PutResult, err error) {
	s.outside(func() { res, err = s.Store.Put(context.WithoutCancel(ctx), key, req) })
	return res, err
}

func (s outsideStore) DeleteVersion(ctx context.Context, key, version string) (err error) {
	s.outside(func() { err = s.Store.DeleteVersion(context.WithoutCancel(ctx), key, version) })
	return err
}

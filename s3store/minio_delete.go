package s3store

import (
	"context"

	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
)

// DeleteWithin implements [engine.Store]. It needs [LimitTransport].
func (s *minioAdapter) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	return s.sendLimitedDelete(ctx, key, req, s.deleteWithin)
}

func (s *minioAdapter) deleteWithin(ctx context.Context, key string, req engine.DeleteRequest, form *payloadForm) (engine.PutResult, error) {
	if err := s.checkDelete(ctx, key, req); err != nil {
		return engine.PutResult{}, err
	}
	c, err := s.readyFor(ctx, opDelete, key, req.Limit, form)
	if err != nil {
		return engine.PutResult{}, err
	}
	c.deleteHeaders = setHeaders{}
	if req.ETag != "" {
		c.deleteHeaders["If-Match"] = req.ETag
	}
	if s.opts.RequestPayer {
		c.deleteHeaders[requestPayer] = "requester"
	}
	err = s.once(ctx, c, func(ctx context.Context) error {
		ctx, cancel := c.withCancel(ctx)
		defer cancel()
		return s.client.RemoveObject(ctx, s.name, key, minio.RemoveObjectOptions{})
	})
	if err != nil {
		a, err := s.failLimited(ctx, opDelete, key, err, c, deleteFeatures(req))
		return notDeleted(req, a, err)
	}
	return engine.PutResult{VersionID: c.version, Date: c.date}, nil
}

// Delete removes an object, as specified by [engine.Store].
func (s *minioAdapter) Delete(ctx context.Context, key string) error {
	return s.sendDelete(ctx, opDelete, key, func(ctx context.Context) error { return s.remove(ctx, opDelete, key, "") })
}

// DeleteVersion implements [engine.Store].
func (s *minioAdapter) DeleteVersion(ctx context.Context, key, versionID string) error {
	if err := namesVersion(versionID); err != nil {
		return err
	}
	return s.sendDelete(ctx, opRemove, key, func(ctx context.Context) error { return s.remove(ctx, opRemove, key, versionID) })
}

func (s *minioAdapter) remove(ctx context.Context, o op, key, versionID string) error {
	if err := s.checkKey(ctx, o, key); err != nil {
		return err
	}
	c, err := s.ready(ctx, o, key)
	if err != nil {
		return err
	}
	err = s.once(ctx, c, func(ctx context.Context) error {
		return s.client.RemoveObject(ctx, s.name, key, minio.RemoveObjectOptions{VersionID: versionID})
	})
	if err != nil {
		err = s.failUnpaid(o, key, err, c, "")
	}
	return unlessGone(err)
}

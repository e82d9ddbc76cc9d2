package s3store

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/guard"
)

var (
	_ guard.LimitedDeleter = (*Store)(nil)
	_ guard.LimitedDeleter = (*MinIOStore)(nil)
)

// DeleteWithin implements [guard.LimitedDeleter].
func (s *Store) DeleteWithin(ctx context.Context, key string, req guard.DeleteRequest) (guard.PutResult, error) {
	if err := s.checkDelete(ctx, key, req); err != nil {
		return guard.PutResult{}, err
	}
	if err := s.checkLimits(ctx, opDelete, key, req.Limit); err != nil {
		return guard.PutResult{}, err
	}
	f := s.flight(ctx)
	f.limit = req.Limit
	out, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.name, Key: &key, IfMatch: optional(req.ETag), RequestPayer: s.payer()}, f.options)
	if err != nil {
		err = s.failLimited(ctx, opDelete, key, err, f, deleteFeatures(req))
		return notDeleted(req, f.answer, err)
	}
	return guard.PutResult{VersionID: aws.ToString(out.VersionId), Date: answerDate(out.ResultMetadata)}, nil
}

// DeleteWithin implements [guard.LimitedDeleter]. It needs [LimitTransport].
func (s *MinIOStore) DeleteWithin(ctx context.Context, key string, req guard.DeleteRequest) (guard.PutResult, error) {
	if err := s.checkDelete(ctx, key, req); err != nil {
		return guard.PutResult{}, err
	}
	f, err := s.readyFor(ctx, opDelete, key, req.Limit)
	if err != nil {
		return guard.PutResult{}, err
	}
	f.deleting = setHeaders{}
	if req.ETag != "" {
		f.deleting["If-Match"] = req.ETag
	}
	if s.opts.RequestPayer {
		f.deleting[requestPayer] = "requester"
	}
	err = s.once(ctx, f, func(ctx context.Context) error {
		ctx, cancel := f.in(ctx)
		defer cancel()
		return s.client.RemoveObject(ctx, s.name, key, minio.RemoveObjectOptions{})
	})
	if err != nil {
		err = s.failLimited(ctx, opDelete, key, err, f, deleteFeatures(req))
		return notDeleted(req, f.answer, err)
	}
	return guard.PutResult{VersionID: f.version, Date: f.date}, nil
}

func (b bucket) checkDelete(ctx context.Context, key string, req guard.DeleteRequest) error {
	if err := b.checkKey(ctx, opDelete, key); err != nil {
		return err
	}
	if err := b.checkLimit(opDelete, key, req.Limit); err != nil {
		return err
	}
	return b.checkETag(opDelete, key, req.ETag)
}

// checkLimit refuses a request that needs a limit, and has none that can be signed.
func (b bucket) checkLimit(o op, key string, l guard.Limit) error {
	if l.IsZero() {
		return b.reject(o, key, errors.New("it has no limit"))
	}
	return b.checkCondition(o, key, guard.IfAbsent().Within(l))
}

func deleteFeatures(req guard.DeleteRequest) string {
	if req.ETag != "" {
		return "If-Match"
	}
	return ""
}

// notDeleted returns the result of a delete that was answered with a. Without a condition, a
// missing object is no error.
func notDeleted(req guard.DeleteRequest, a answer, err error) (guard.PutResult, error) {
	if req.ETag == "" && unlessGone(err) == nil {
		return guard.PutResult{Date: a.date}, nil
	}
	return guard.PutResult{}, err
}

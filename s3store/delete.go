package s3store

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

// DeleteWithin implements [engine.Store].
func (s *awsAdapter) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	return s.sendLimitedDelete(ctx, key, req, s.deleteWithin)
}

func (s *awsAdapter) deleteWithin(ctx context.Context, key string, req engine.DeleteRequest, form *payloadForm) (engine.PutResult, error) {
	if err := s.checkDelete(ctx, key, req); err != nil {
		return engine.PutResult{}, err
	}
	if err := s.checkLimits(ctx, opDelete, key, req.Limit); err != nil {
		return engine.PutResult{}, err
	}
	c := s.newLimitedCall(ctx, req.Limit, form)
	in := &s3.DeleteObjectInput{Bucket: &s.name, Key: &key, IfMatch: optional(req.ETag), RequestPayer: s.payer()}
	out, err := s.client.DeleteObject(ctx, in, c.options, sdkcall.Protect)
	if err != nil {
		a, err := s.failLimited(ctx, opDelete, key, err, c, deleteFeatures(req))
		return notDeleted(req, a, err)
	}
	return engine.PutResult{VersionID: aws.ToString(out.VersionId), Date: answerDate(out.ResultMetadata)}, nil
}

func (b bucket) checkDelete(ctx context.Context, key string, req engine.DeleteRequest) error {
	if err := b.checkKey(ctx, opDelete, key); err != nil {
		return err
	}
	if err := b.checkLimit(opDelete, key, req.Limit); err != nil {
		return err
	}
	return b.checkETag(opDelete, key, req.ETag)
}

// checkLimit refuses a request whose required time limit is missing or can't be signed.
func (b bucket) checkLimit(o op, key string, l engine.Limit) error {
	if l.IsZero() {
		return b.reject(o, key, errors.New("it has no limit"))
	}
	return b.checkCondition(o, key, engine.IfAbsent().Within(l))
}

func deleteFeatures(req engine.DeleteRequest) string {
	if req.ETag != "" {
		return "If-Match"
	}
	return ""
}

// notDeleted returns the result of a delete that failed with the response a. Without a
// condition, a missing object is not an error.
func notDeleted(req engine.DeleteRequest, a answer, err error) (engine.PutResult, error) {
	if req.ETag == "" && unlessGone(err) == nil {
		return engine.PutResult{Date: a.date}, nil
	}
	return engine.PutResult{}, err
}

// Delete removes an object, as specified by [engine.Store].
func (s *awsAdapter) Delete(ctx context.Context, key string) error {
	return s.sendDelete(ctx, opDelete, key, func(ctx context.Context) error { return s.remove(ctx, opDelete, key, nil) })
}

// DeleteVersion implements [engine.Store].
func (s *awsAdapter) DeleteVersion(ctx context.Context, key, versionID string) error {
	if err := namesVersion(versionID); err != nil {
		return err
	}
	return s.sendDelete(ctx, opRemove, key, func(ctx context.Context) error { return s.remove(ctx, opRemove, key, &versionID) })
}

func (s *awsAdapter) remove(ctx context.Context, o op, key string, versionID *string) error {
	if err := s.checkKey(ctx, o, key); err != nil {
		return err
	}
	c := s.newCall(ctx)
	_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.name, Key: &key, VersionId: versionID, RequestPayer: s.payer()}, c.options)
	if err != nil {
		_, err = s.fail(o, key, err, c, "")
	}
	return unlessGone(err)
}

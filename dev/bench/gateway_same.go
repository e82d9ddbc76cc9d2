package main

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"
)

// For each call, these methods send the store what the gateway would, without a gateway or a guard.
// The caller's client must come from presigning.

// deletesAtOnce is how many keys of a DeleteObjects the gateway deletes at once.
const deletesAtOnce = 128

func (c caller) create(ctx context.Context, key *string, body []byte) error {
	_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &c.bucket, Key: key, Body: bytes.NewReader(body), Metadata: likeAGuard, IfNoneMatch: new("*")})
	return err
}

func (c caller) sameCreate(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error { return c.create(ctx, c.key("put", i), smallBody()) })
}

func (c caller) sameReplace(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error {
		key := c.key("put", i)
		seen, err := c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &c.bucket, Key: key})
		if err != nil {
			return err
		}
		_, err = c.PutObject(ctx, &s3.PutObjectInput{Bucket: &c.bucket, Key: key, Body: bytes.NewReader(smallBody()), Metadata: likeAGuard, IfMatch: seen.ETag})
		return err
	})
}

func (c caller) sameCopy(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error {
		var tags errgroup.Group
		tags.Go(func() error {
			_, err := c.GetObjectTagging(ctx, &s3.GetObjectTaggingInput{Bucket: &c.bucket, Key: c.key("put", i)})
			return err
		})
		body, err := c.read(ctx, c.key("put", i))
		if err := errors.Join(err, tags.Wait()); err != nil {
			return err
		}
		return c.create(ctx, c.key("copy", i), body)
	})
}

func (c caller) read(ctx context.Context, key *string) ([]byte, error) {
	out, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &c.bucket, Key: key})
	if err != nil {
		return nil, err
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}

func (c caller) headAndDelete(ctx context.Context, key *string) error {
	seen, err := c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &c.bucket, Key: key})
	if err != nil {
		return err
	}
	_, err = c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &c.bucket, Key: key, IfMatch: seen.ETag})
	return err
}

func (c caller) sameDelete(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error { return c.headAndDelete(ctx, c.key("put", i)) })
}

func (c caller) sameDeleteAll(ctx context.Context) error {
	c.atOnce = deletesAtOnce
	return c.each(ctx, func(ctx context.Context, i int) error { return c.headAndDelete(ctx, c.key("copy", i)) })
}

package main

import (
	"bytes"
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
)

// consume is process for a function that deletes its input.
func consume(ctx context.Context, client *s3.Client, bucket, name string) error {
	key := "in/" + name
	url := "s3://" + bucket + "/out/" + name
	opts := &s3fence.Options{File: true}
	var etag *string // of the input that was converted
	err := s3fence.OwnForInvocation(ctx, client, url, opts, func(ctx context.Context, guarded *s3.Client) error {
		in, err := guarded.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		if _, gone := errors.AsType[*types.NoSuchKey](err); gone {
			return nil // another delivery has done the work
		}
		if err != nil {
			return err
		}
		defer in.Body.Close()
		etag = in.ETag
		data, err := convert(in.Body)
		if err != nil {
			return err
		}
		_, err = guarded.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new("out/" + name), Body: bytes.NewReader(data)})
		return err
	})
	if err != nil || etag == nil {
		return err
	}

	// The output is stored. Delete with the plain client, because the guarded one can change only the output.
	_, err = client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key, IfMatch: etag})
	if err == nil {
		_, err = client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key, IfMatch: etag})
	}
	var response interface{ HTTPStatusCode() int }
	if errors.As(err, &response) && (response.HTTPStatusCode() == 404 || response.HTTPStatusCode() == 412) {
		return nil // the input is already deleted, or a newer upload has replaced it
	}
	return err
}

package main

import (
	"context"
	"net/url"
	"path"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// rewrite is the reader's part of the Lambda recipe, as is job.py. It replaces a day's output with a
// copy of its input. It crashes after a file named crash, and copies one named endless for ever.
func rewrite(ctx context.Context, client *s3.Client, bucket, day string) error {
	out := "out/" + day
	old, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &out})
	if err != nil {
		return err
	}
	for _, o := range old.Contents {
		if _, err := client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: o.Key}); err != nil {
			return err
		}
	}
	files, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: new("in/" + day)})
	if err != nil {
		return err
	}
	for _, o := range files.Contents {
		name := path.Base(*o.Key)
		in := &s3.CopyObjectInput{Bucket: &bucket, Key: new(out + name), CopySource: new(bucket + "/" + url.PathEscape(*o.Key))}
		for again := true; again; again = name == "endless" {
			if _, err := client.CopyObject(ctx, in); err != nil {
				return err
			}
		}
		if name == "crash" {
			panic("the job has crashed")
		}
	}
	_, err = client.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new(out + "_SUCCESS")})
	return err
}

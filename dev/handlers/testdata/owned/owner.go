package main

import (
	"bytes"
	"context"
	"errors"
	"log"
	"regexp"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/worker"
)

var input = regexp.MustCompile(`(?s)^in/(.*[^/])$`) // skips folder markers

func main() {
	cfg, err := config.LoadDefaultConfig(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	lambda.Start(func(ctx context.Context, event events.S3Event) error {
		if len(event.Records) == 0 || event.Records[0].S3.Bucket.Name == "" {
			return errors.New("not a bucket's notification")
		}
		for _, record := range event.Records {
			bucket := record.S3.Bucket.Name
			match := input.FindStringSubmatch(record.S3.Object.URLDecodedKey)
			if match == nil || worker.S3Own(record) {
				continue // otherwise the function would trigger itself
			}
			if err := process(ctx, client, bucket, match[1]); err != nil {
				return err // including ErrLeaseHeld: the other invocation may have read older input
			}
		}
		return nil
	})
}

func process(ctx context.Context, client *s3.Client, bucket, name string) error {
	url := "s3://" + bucket + "/out/" + name
	opts := &s3fence.Options{File: true}
	return s3fence.OwnForInvocation(ctx, client, url, opts, func(ctx context.Context, guarded *s3.Client) error {
		return rewrite(ctx, guarded, bucket, name)
	})
}

func rewrite(ctx context.Context, client *s3.Client, bucket, name string) error {
	in, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: new("in/" + name)})
	if _, gone := errors.AsType[*types.NoSuchKey](err); gone {
		_, err = client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: new("out/" + name)})
		return err
	}
	if err != nil {
		return err
	}
	defer in.Body.Close()
	data, err := convert(in.Body) // your code
	if err != nil {
		return err
	}
	_, err = client.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new("out/" + name), Body: bytes.NewReader(data)})
	return err
}

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// clientVariable turns the test binary into an S3 client that is unaware of s3fence and
// reads all settings from its environment.
const clientVariable = "S3FENCE_TEST_CLIENT"

// client runs PUT URL TEXT, UPLOAD URL, BEGIN URL TEXT, COMPLETE URL ID ETAG, GET URL, RM URL, UNTAG URL,
// UNTAG-BUCKET URL, LS URL, SLEEP or FETCH HTTP-URL, and prints the result. After DEAF it ignores TERM, which a Go
// program does not inherit from its shell.
func client(args []string) int {
	ctx := context.Background()
	if len(args) == 2 && args[0] == "fetch" {
		return printPage(ctx, args[1])
	}
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRetryMaxAttempts(1))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	c := s3.NewFromConfig(cfg, func(o *s3.Options) { o.DisableLogOutputChecksumValidationSkipped = true })
	for len(args) > 0 {
		op := args[0]
		if op == "deaf" {
			signal.Ignore(syscall.SIGTERM)
			args = args[1:]
			continue
		}
		if op == "sleep" {
			d, _ := time.ParseDuration(args[1])
			time.Sleep(d)
			args = args[2:]
			continue
		}
		bucket, key, err := parseURL(args[1])
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 2
		}
		switch op {
		case "put":
			_, err = c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(args[2])})
			args = args[1:]
		case "upload":
			err = uploadInput(ctx, c, bucket, key)
		case "begin":
			err = beginUpload(ctx, c, bucket, key, args[2])
			args = args[1:]
		case "complete":
			err = completeUpload(ctx, c, bucket, key, args[2], args[3])
			args = args[2:]
		case "get":
			var out *s3.GetObjectOutput
			if out, err = c.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key}); err == nil {
				_, err = io.Copy(os.Stdout, out.Body)
				fmt.Println()
			}
		case "rm":
			_, err = c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
		case "untag":
			_, err = c.DeleteObjectTagging(ctx, &s3.DeleteObjectTaggingInput{Bucket: &bucket, Key: &key})
		case "untag-bucket":
			_, err = c.DeleteBucketTagging(ctx, &s3.DeleteBucketTaggingInput{Bucket: &bucket})
		case "ls":
			var out *s3.ListObjectsV2Output
			if out, err = c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: aws.String(key)}); err == nil {
				for _, o := range out.Contents {
					fmt.Println(*o.Key, *o.Size)
				}
			}
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		args = args[2:]
	}
	return 0
}

// uploadInput begins a multipart upload, says so, and completes it with its standard input.
func uploadInput(ctx context.Context, c *s3.Client, bucket, key string) error {
	upload, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return err
	}
	fmt.Println("begun")
	text, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	first := aws.Int32(1)
	part, err := c.UploadPart(ctx, &s3.UploadPartInput{Bucket: &bucket, Key: &key, UploadId: upload.UploadId, PartNumber: first, Body: strings.NewReader(string(text))})
	if err != nil {
		return err
	}
	return completeUpload(ctx, c, bucket, key, *upload.UploadId, *part.ETag)
}

// beginUpload begins a multipart upload, sends text as its only part, and prints the upload's id and the
// part's ETag.
func beginUpload(ctx context.Context, c *s3.Client, bucket, key, text string) error {
	upload, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key, Metadata: map[string]string{"who": "me"}})
	if err != nil {
		return err
	}
	part, err := c.UploadPart(ctx, &s3.UploadPartInput{Bucket: &bucket, Key: &key, UploadId: upload.UploadId, PartNumber: aws.Int32(1), Body: strings.NewReader(text)})
	if err != nil {
		return err
	}
	fmt.Println(*upload.UploadId, *part.ETag)
	return nil
}

// completeUpload completes a multipart upload that has one part.
func completeUpload(ctx context.Context, c *s3.Client, bucket, key, id, etag string) error {
	parts := &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{ETag: &etag, PartNumber: aws.Int32(1)}}}
	_, err := c.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: &bucket, Key: &key, UploadId: &id, MultipartUpload: parts})
	return err
}

func printPage(ctx context.Context, url string) int {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 2
	}
	resp, err := http.DefaultClient.Do(r)
	if err == nil {
		defer resp.Body.Close()
		_, err = io.Copy(os.Stdout, resp.Body)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

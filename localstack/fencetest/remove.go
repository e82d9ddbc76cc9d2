package fencetest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"
)

// removalTimeout ends a clean-up if the server hangs, or if something keeps writing to the bucket.
const removalTimeout = 5 * time.Minute

// removeLater calls remove when the test ends, and logs its error.
func removeLater(t testing.TB, name string, remove func(context.Context) error) {
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), removalTimeout)
		defer cancel()
		if err := remove(ctx); err != nil {
			t.Logf("fencetest: %s was not removed: %v", name, err)
		}
	})
}

func removeTable(ctx context.Context, client *dynamodb.Client, table string) error {
	// dynalite has no deletion protection, and rejects this request.
	_, unprotect := client.UpdateTable(ctx, &dynamodb.UpdateTableInput{TableName: &table, DeletionProtectionEnabled: new(false)})
	if _, err := client.DeleteTable(ctx, &dynamodb.DeleteTableInput{TableName: &table}); err != nil {
		return errors.Join(err, unprotect)
	}
	// DeleteTable only begins the deletion.
	gone := dynamodb.NewTableNotExistsWaiter(client, func(o *dynamodb.TableNotExistsWaiterOptions) {
		o.MinDelay = 20 * time.Millisecond
		o.MaxDelay = 200 * time.Millisecond
	})
	return gone.Wait(ctx, &dynamodb.DescribeTableInput{TableName: &table}, removalTimeout)
}

// An entry is a multipart upload, or a version of an object, which may be a delete marker.
type entry struct {
	key, id string
	upload  bool
}

// removeBucket deletes the first page of the bucket's contents until that page is empty. It does not paginate,
// because some servers lose their place in a listing after a delete, and because MinIO lists some keys only
// after others are gone. A failed delete matters only if the page stays the same.
func removeBucket(ctx context.Context, client *s3.Client, bucket string) error {
	var previous []entry
	var failed error
	for {
		page, err := firstPage(ctx, client, bucket)
		switch {
		case err != nil:
			return err
		case len(page) == 0:
			_, err = client.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &bucket})
			return err
		case slices.Equal(page, previous):
			return errors.Join(fmt.Errorf("the server still lists %q", page[0].key), failed)
		}
		var deletes errgroup.Group
		deletes.SetLimit(8)
		for _, e := range page {
			deletes.Go(func() error { return e.remove(ctx, client, bucket) })
		}
		failed = deletes.Wait()
		previous = page
	}
}

// firstPage requests URL-encoded keys, because XML can't represent every key. Some servers confirm that
// encoding without applying it, so the page has each key both as it was listed and decoded.
func firstPage(ctx context.Context, client *s3.Client, bucket string) (page []entry, err error) {
	add := func(key, id *string, upload bool) {
		listed := aws.ToString(key)
		if decoded, err := url.QueryUnescape(listed); err == nil && decoded != listed {
			page = append(page, entry{decoded, aws.ToString(id), upload})
		}
		page = append(page, entry{listed, aws.ToString(id), upload})
	}
	uploads, err := client.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: &bucket, EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return nil, err
	}
	for _, u := range uploads.Uploads {
		add(u.Key, u.UploadId, true)
	}
	objects, err := client.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &bucket, EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return nil, err
	}
	for _, v := range objects.Versions {
		add(v.Key, v.VersionId, false)
	}
	for _, m := range objects.DeleteMarkers {
		add(m.Key, m.VersionId, false)
	}
	return page, nil
}

// remove does not use DeleteObjects, which sends its keys as XML.
func (e entry) remove(ctx context.Context, client *s3.Client, bucket string) (err error) {
	if e.upload {
		_, err = client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &bucket, Key: &e.key, UploadId: &e.id})
	} else {
		_, err = client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &e.key, VersionId: &e.id})
	}
	return err
}

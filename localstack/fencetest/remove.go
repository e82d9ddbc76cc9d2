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
	return nil
}

// An entry is a multipart upload, or a version of an object, which may be a delete marker.
type entry struct {
	key, id string
	upload  bool
}

// removeBucket deletes the first page of the bucket's contents until that page is empty. It does not paginate,
// because some servers lose their place in a listing after a delete, and because MinIO lists some keys only
// after others are gone.
func removeBucket(ctx context.Context, client *s3.Client, bucket string) error {
	var previous []entry
	for {
		page, err := firstPage(ctx, client, bucket)
		switch {
		case err != nil:
			return err
		case len(page) == 0:
			_, err = client.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &bucket})
			return err
		case slices.Equal(page, previous):
			return fmt.Errorf("the server still lists %q after it was deleted", page[0].key)
		}
		deletes, ctx := errgroup.WithContext(ctx)
		deletes.SetLimit(8)
		for _, e := range page {
			deletes.Go(func() error { return e.remove(ctx, client, bucket) })
		}
		if err := deletes.Wait(); err != nil {
			return err
		}
		previous = page
	}
}

// firstPage requests URL-encoded keys, because XML can't represent every key.
func firstPage(ctx context.Context, client *s3.Client, bucket string) (page []entry, err error) {
	uploads, err := client.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: &bucket, EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return nil, err
	}
	for _, u := range uploads.Uploads {
		page = append(page, entry{key: decode(u.Key, uploads.EncodingType), id: aws.ToString(u.UploadId), upload: true})
	}
	objects, err := client.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &bucket, EncodingType: types.EncodingTypeUrl})
	if err != nil {
		return nil, err
	}
	for _, v := range objects.Versions {
		page = append(page, entry{key: decode(v.Key, objects.EncodingType), id: aws.ToString(v.VersionId)})
	}
	for _, m := range objects.DeleteMarkers {
		page = append(page, entry{key: decode(m.Key, objects.EncodingType), id: aws.ToString(m.VersionId)})
	}
	return page, nil
}

// decode returns a key of a listing. Not every server applies the requested encoding.
func decode(key *string, encoding types.EncodingType) string {
	if decoded, err := url.QueryUnescape(aws.ToString(key)); encoding == types.EncodingTypeUrl && err == nil {
		return decoded
	}
	return aws.ToString(key)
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

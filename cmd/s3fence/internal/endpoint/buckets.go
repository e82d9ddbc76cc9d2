package endpoint

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// AddReads adds the buckets of --read-bucket to a, which must already have the buckets that are written.
func AddReads(ctx context.Context, a *owner.Assembly, urls []string) error {
	buckets, err := ParseReads(urls)
	if err != nil {
		return err
	}
	for _, bucket := range buckets {
		if err := a.AddBucket(ctx, bucket, true); err != nil {
			return err
		}
	}
	return nil
}

// ParseReads returns the buckets that the URLs of --read-bucket name.
func ParseReads(urls []string) (buckets []string, err error) {
	for _, url := range urls {
		bucket, prefix, err := s3text.ParseURL(url)
		if err != nil {
			return nil, usage.Errorf("--read-bucket: %w", err)
		}
		if prefix != "" {
			return nil, usage.Errorf("--read-bucket %s has a prefix, but programs could read the whole bucket: name s3://%s", url, bucket)
		}
		buckets = append(buckets, bucket)
	}
	return buckets, nil
}

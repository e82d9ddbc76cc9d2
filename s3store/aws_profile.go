package s3store

import (
	"context"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// AWSProfile returns a [guard.ProfileSource] based on AWS's documentation, so that buckets on AWS
// need no store test. The profile says that conditional writes and deletes work, which kind of
// ETag each encryption mode gives, that a request is rejected after its signature expires, and
// that a download does not block writes. AWSProfile does not check that the store is AWS: use
// [Store.Guard], which does.
//
// Directory buckets do not support time-limited requests. Their ETags are unique.
func AWSProfile(bucket string) guard.ProfileSource {
	return func(context.Context) (guard.Profile, error) {
		directory := isDirectory(bucket)
		p := guard.Profile{
			Endpoint: rules.AWSEndpoint, Bucket: bucket, Pass: true,
			UniqueETags: directory, TimeLimited: !directory, LimitedWrites: !directory, ConditionalDelete: true, WritesPassReaders: true,
			ETagKinds: map[string]guard.ETagKind{
				"none": guard.ETagRepeatable, "AES256": guard.ETagRepeatable, "aws:kms": guard.ETagUnique,
			},
		}
		return p, nil
	}
}

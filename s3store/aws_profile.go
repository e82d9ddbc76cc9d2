package s3store

import (
	"context"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// AWSProfile returns a [guard.ProfileSource] based on AWS's documentation, so that buckets on AWS
// need no store test. The profile says that conditional writes and deletes work, which kind of
// ETag each encryption mode gives, that a request is rejected after its signature expires, and
// that a download does not block writes. AWSProfile does not check that the store is AWS: use
// [Store.Guard], which does.
func AWSProfile(bucket string) guard.ProfileSource { return front.Profile(awsProfile(bucket)) }

func awsProfile(bucket string) engine.ProfileSource {
	return func(context.Context) (engine.Profile, error) {
		p := engine.Profile{
			Endpoint: rules.AWSEndpoint, Bucket: bucket, Pass: true,
			TimeLimited: true, LimitedWrites: true, ConditionalDelete: true, WritesPassReaders: true,
			ETagKinds: map[string]engine.ETagKind{
				"none": engine.ETagRepeatable, "AES256": engine.ETagRepeatable, "aws:kms": engine.ETagUnique,
			},
		}
		return p, nil
	}
}

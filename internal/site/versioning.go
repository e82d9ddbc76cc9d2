package site

import (
	"context"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/storefault"
)

// WarnOfSuspension warns about suspended versioning in a bucket that may be on Ceph, if the role may read
// that setting. Ceph's fault affects only objects written while versioning was enabled, so a test with new
// objects can't find it.
func (s Site) WarnOfSuspension(ctx context.Context, bucket string) {
	b, err := s.Bucket(ctx, bucket)
	if err != nil || b.Client == nil || !b.NeedsStoreTest() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settingTimeout)
	defer cancel()
	out, err := b.Client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &bucket}, retryBriefly)
	if err != nil || out.Status != types.BucketVersioningStatusSuspended {
		return
	}
	if answer, ok := awsmiddleware.GetRawResponse(out.ResultMetadata).(*smithyhttp.Response); ok && answer.Header.Get("Server") == "MinIO" {
		return
	}
	s.Options.Logger.WarnContext(ctx, storefault.Suspended, "url", "s3://"+bucket)
}

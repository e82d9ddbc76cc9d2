package site

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// WarnOfReplication warns if a bucket is replicated and the role may read that setting. Conditions hold only
// within one replica, so writers at two replicas can both own a scope.
func (s Site) WarnOfReplication(ctx context.Context, bucket string) {
	b, err := s.Bucket(ctx, bucket)
	if err != nil || b.Client == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settingTimeout)
	defer cancel()
	out, err := b.Client.GetBucketReplication(ctx, &s3.GetBucketReplicationInput{Bucket: &bucket}, retryBriefly)
	if err != nil || out.ReplicationConfiguration == nil {
		return
	}
	enabled := func(r types.ReplicationRule) bool { return r.Status == types.ReplicationRuleStatusEnabled }
	if slices.ContainsFunc(out.ReplicationConfiguration.Rules, enabled) {
		s.Options.Logger.WarnContext(ctx, "replication is on: write on one side only, the other lags behind, and jobs at two sites can both own a scope",
			"url", "s3://"+bucket)
	}
}

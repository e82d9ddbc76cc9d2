package site

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// WarnOfExpiry logs a warning for each lifecycle rule that expires the fences, the counters or the key items under the
// root at url. It says nothing if the rules can't be read.
func (s Site) WarnOfExpiry(ctx context.Context, url string) {
	bucket, root, _ := s3text.ParseURL(url) // Bucket refuses an empty name
	for _, rule := range s.lifecycleRules(ctx, bucket) {
		if expiresState(rule, root) {
			s.Options.Logger.WarnContext(ctx, "a lifecycle rule expires s3fence's own objects, "+
				"and a scope that has lost them stops until it is repaired; limit the rule to the prefixes of your data",
				"rule", aws.ToString(rule.ID), "url", "s3://"+bucket+"/"+engine.RootKey(root, ""))
		}
	}
}

// CheckExpiry refuses a new numbered scope if a lifecycle rule expires its fence or its list of owners under the
// root at url. Once both are gone, the scope may start over and accept an old build. The permission to read the
// rules is optional, so rules that can't be read refuse nothing.
func (s Site) CheckExpiry(ctx context.Context, url, scope string) error {
	return s.checkKept(ctx, url, "a numbered scope would forget its last number and accept an old build", func(root, prefix string) bool {
		return strings.HasPrefix(engine.ScopeFenceKey(root, scope), prefix) || strings.HasPrefix(engine.ScopeKey(root, "claims", scope), prefix)
	})
}

// CheckSharedExpiry is [Site.CheckExpiry] for a new shared scope with its fence under home. counters, unless empty, is
// the URL of the issuer that gets its counter and its key items. Only an item shows which token has deleted a key.
func (s Site) CheckSharedExpiry(ctx context.Context, home, counters, scope string) error {
	_, ofURL := scopename.Bucket(scope)
	err := s.checkKept(ctx, home, "the scope's workers would stop until it is repaired", func(root, prefix string) bool {
		return strings.HasPrefix(engine.ScopeFenceKey(root, scope), prefix) || (ofURL && strings.HasPrefix(engine.ScopeKey(root, "counters", scope), prefix))
	})
	if err != nil || counters == "" {
		return err
	}
	return s.checkKept(ctx, counters, "the scope would lose its counter or its key items, and a stale write could bring back a deleted key", func(root, prefix string) bool {
		items := strings.TrimSuffix(engine.ScopeKey(root, "items", scope+"/key/"), ".json")
		return scopename.Overlap(items, prefix) || strings.HasPrefix(engine.ScopeKey(root, "counters", scope), prefix)
	})
}

// checkKept refuses a lifecycle rule whose prefix covers objects that are needed under the root at url.
func (s Site) checkKept(ctx context.Context, url, consequence string, needed func(root, prefix string) bool) error {
	bucket, root, _ := s3text.ParseURL(url) // Bucket refuses an empty name
	for _, rule := range s.lifecycleRules(ctx, bucket) {
		if prefix, expires := expiredPrefix(rule); expires && needed(root, prefix) {
			return &engine.Refusal{
				Reason: engine.ErrStoreUnsafe, URL: "s3://" + bucket + "/" + engine.RootKey(root, ""),
				Detail: fmt.Sprintf("the lifecycle rule %q expires the objects there, so %s; limit the rule to the prefixes of your data", aws.ToString(rule.ID), consequence),
			}
		}
	}
	return nil
}

// lifecycleRules returns the rules of a bucket, or nil if they can't be read.
func (s Site) lifecycleRules(ctx context.Context, bucket string) []types.LifecycleRule {
	b, err := s.Bucket(ctx, bucket)
	if err != nil || b.Client == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, settingTimeout)
	defer cancel()
	out, err := b.Client.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: &bucket}, retryBriefly)
	if err != nil {
		return nil
	}
	return out.Rules
}

// smallState is more bytes than a usual fence or counter has.
const smallState = 1024

// expiresState reports whether rule deletes the current version of an object that scopes under root need.
func expiresState(rule types.LifecycleRule, root string) bool {
	prefix, expires := expiredPrefix(rule)
	return expires && slices.ContainsFunc([]string{"scopes/", "counters/", "claims/", "items/", "profile.json"}, func(name string) bool {
		return scopename.Overlap(engine.RootKey(root, name), prefix)
	})
}

// expiredPrefix returns the prefix under which rule deletes the current versions of small objects without tags.
func expiredPrefix(rule types.LifecycleRule) (prefix string, expires bool) {
	e := rule.Expiration
	if rule.Status != types.ExpirationStatusEnabled || e == nil || (aws.ToInt32(e.Days) == 0 && e.Date == nil) {
		return "", false
	}
	filter := types.LifecycleRuleAndOperator{Prefix: rule.Prefix} //nolint:staticcheck // deprecated, and still in use in old rules
	switch f := rule.Filter; {
	case f == nil:
	case f.And != nil:
		filter = *f.And
	case f.Tag != nil:
		filter.Tags = []types.Tag{*f.Tag}
	default:
		filter.Prefix = aws.String(aws.ToString(f.Prefix) + aws.ToString(filter.Prefix)) // only one of them is set
		filter.ObjectSizeGreaterThan = f.ObjectSizeGreaterThan
	}
	return aws.ToString(filter.Prefix), len(filter.Tags) == 0 && aws.ToInt64(filter.ObjectSizeGreaterThan) < smallState
}

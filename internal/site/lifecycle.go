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

// WarnOfExpiry logs a warning for each lifecycle rule that expires or archives the fences, the counters or the key items
// under the root at url. It says nothing if the rules can't be read.
func (s Site) WarnOfExpiry(ctx context.Context, url string) {
	bucket, root, _ := s3text.ParseURL(url) // Bucket refuses an empty name
	for _, rule := range s.harmfulRules(ctx, bucket) {
		if rule.reachesState(root) {
			s.Options.Logger.WarnContext(ctx, "a lifecycle rule "+string(rule.action)+" s3fence's own objects, "+
				"and a scope that has lost them stops until it is repaired; limit the rule to the prefixes of your data",
				"rule", rule.id, "url", "s3://"+bucket+"/"+engine.RootKey(root, ""))
		}
	}
}

// CheckExpiry refuses a new numbered scope if a lifecycle rule expires its fence or its list of owners under the
// root at url. Once both are gone, the scope may start over and accept an old build. The permission to read the
// rules is optional, so rules that can't be read refuse nothing.
func (s Site) CheckExpiry(ctx context.Context, url, scope string) error {
	why := consequences{expires: "a numbered scope would forget its last number and accept an old build"}
	return s.checkKept(ctx, url, why, func(root, prefix string) bool {
		return strings.HasPrefix(engine.ScopeFenceKey(root, scope), prefix) || strings.HasPrefix(engine.ScopeKey(root, "claims", scope), prefix)
	})
}

// CheckSharedExpiry is [Site.CheckExpiry] for a new shared scope with its fence under home. counters, unless empty, is
// the URL of the issuer that gets its counter and its key items. Only an item shows which token has deleted a key.
//
// It also refuses a rule that archives them. Workers never rewrite the fence, so even that of a busy scope would be archived.
func (s Site) CheckSharedExpiry(ctx context.Context, home, counters, scope string) error {
	_, ofURL := scopename.Bucket(scope)
	why := consequences{
		expires:  "the scope's workers would stop until it is repaired",
		archives: "the scope's workers could no longer read them, and their writes would fail",
	}
	err := s.checkKept(ctx, home, why, func(root, prefix string) bool {
		return strings.HasPrefix(engine.ScopeFenceKey(root, scope), prefix) || (ofURL && strings.HasPrefix(engine.ScopeKey(root, "counters", scope), prefix))
	})
	if err != nil || counters == "" {
		return err
	}
	why[expires] = "the scope would lose its counter or its key items, and a stale write could bring back a deleted key"
	return s.checkKept(ctx, counters, why, func(root, prefix string) bool {
		items := strings.TrimSuffix(engine.ScopeKey(root, "items", scope+"/key/"), ".json")
		return scopename.Overlap(items, prefix) || strings.HasPrefix(engine.ScopeKey(root, "counters", scope), prefix)
	})
}

// consequences has the reason for each action that is refused.
type consequences map[lifecycleAction]string

// checkKept refuses a lifecycle rule whose prefix covers objects that are needed under the root at url.
func (s Site) checkKept(ctx context.Context, url string, why consequences, needed func(root, prefix string) bool) error {
	bucket, root, _ := s3text.ParseURL(url) // Bucket refuses an empty name
	for _, rule := range s.harmfulRules(ctx, bucket) {
		if consequence := why[rule.action]; consequence != "" && needed(root, rule.prefix) {
			return &engine.Refusal{
				Reason: engine.ErrStoreUnsafe, URL: "s3://" + bucket + "/" + engine.RootKey(root, ""),
				Detail: fmt.Sprintf("the lifecycle rule %q %s the objects there, so %s; limit the rule to the prefixes of your data", rule.id, rule.action, consequence),
			}
		}
	}
	return nil
}

// A lifecycleAction makes an object unreadable. Its text is a verb for messages.
type lifecycleAction string

const (
	expires  lifecycleAction = "expires"
	archives lifecycleAction = "archives"
)

// A harmfulRule is a lifecycle rule that applies its action to the current versions of small objects without tags.
type harmfulRule struct {
	id, prefix string
	action     lifecycleAction
}

// reachesState reports whether r covers an object that scopes under root need.
func (r harmfulRule) reachesState(root string) bool {
	return slices.ContainsFunc([]string{"scopes/", "counters/", "claims/", "items/", "profile.json"}, func(name string) bool {
		return scopename.Overlap(engine.RootKey(root, name), r.prefix)
	})
}

// harmfulRules returns those of a bucket, or nil if its rules can't be read.
func (s Site) harmfulRules(ctx context.Context, bucket string) []harmfulRule {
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
	return harmfulRulesOf(out)
}

// smallState is more bytes than a usual fence or counter has.
const smallState = 1024

func harmfulRulesOf(config *s3.GetBucketLifecycleConfigurationOutput) (harmful []harmfulRule) {
	for _, rule := range config.Rules {
		f := filterOf(rule)
		if rule.Status != types.ExpirationStatusEnabled || len(f.Tags) > 0 || aws.ToInt64(f.ObjectSizeGreaterThan) >= smallState {
			continue
		}
		// S3 archives objects under 128 KB only if the rule filters by size, or the bucket has the default from before September 2024.
		archivesSmall := f.ObjectSizeGreaterThan != nil || f.ObjectSizeLessThan != nil ||
			config.TransitionDefaultMinimumObjectSize == types.TransitionDefaultMinimumObjectSizeVariesByStorageClass
		switch e := rule.Expiration; {
		case e != nil && (aws.ToInt32(e.Days) != 0 || e.Date != nil):
			harmful = append(harmful, harmfulRule{aws.ToString(rule.ID), aws.ToString(f.Prefix), expires})
		case archivesSmall && slices.ContainsFunc(rule.Transitions, needsRestore):
			harmful = append(harmful, harmfulRule{aws.ToString(rule.ID), aws.ToString(f.Prefix), archives})
		}
	}
	return harmful
}

// needsRestore reports whether an object can't be read after t until it is restored.
func needsRestore(t types.Transition) bool {
	return t.StorageClass == types.TransitionStorageClassGlacier || t.StorageClass == types.TransitionStorageClassDeepArchive
}

// filterOf returns the filter of rule in its most general form.
func filterOf(rule types.LifecycleRule) types.LifecycleRuleAndOperator {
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
		filter.ObjectSizeLessThan = f.ObjectSizeLessThan
	}
	return filter
}

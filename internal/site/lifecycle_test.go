package site

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

func TestRulesThatExpireState(t *testing.T) {
	expiresState := func(rule types.LifecycleRule, root string) bool {
		harmful := harmfulRulesOf(&s3.GetBucketLifecycleConfigurationOutput{Rules: []types.LifecycleRule{rule}})
		return len(harmful) > 0 && harmful[0].action == expires && harmful[0].reachesState(root)
	}
	prefix := func(p string) *types.LifecycleRuleFilter { return &types.LifecycleRuleFilter{Prefix: &p} }
	for i, c := range []struct {
		filter *types.LifecycleRuleFilter
		root   string
		want   bool
	}{
		{nil, "", true},
		{prefix(""), "team/", true},
		{prefix(".s3"), "", true},
		{prefix(".s3fence/counters/x"), "", true},
		{prefix(".s3fence/items/"), "", true},
		{prefix("team/"), "team/", true},
		{prefix("team/"), "", false},
		{prefix(".s3fence/staging/"), "", false},
		{&types.LifecycleRuleFilter{Tag: &types.Tag{}}, "", false},
		{&types.LifecycleRuleFilter{ObjectSizeGreaterThan: new(int64(1 << 20))}, "", false},
		{&types.LifecycleRuleFilter{And: &types.LifecycleRuleAndOperator{Prefix: new("logs/")}}, "", false},
	} {
		rule := types.LifecycleRule{Status: types.ExpirationStatusEnabled, Filter: c.filter, Expiration: &types.LifecycleExpiration{Days: new(int32(30))}}
		if got := expiresState(rule, c.root); got != c.want {
			t.Errorf("rule %d: got %t", i, got)
		}
		rule.Expiration = &types.LifecycleExpiration{ExpiredObjectDeleteMarker: new(true)}
		if expiresState(rule, c.root) {
			t.Errorf("rule %d removes only delete markers", i)
		}
	}
}

package site

// This file finds out from a bucket's policy whether everybody can read the state of a scope.

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// CheckNotPublic refuses a new scope with a counter if the bucket's policy lets everybody read the scope's state
// under the root at url. That state names users and hosts, and may have a table's ARN. The permission to read the
// policy is optional, so a policy that can't be read refuses nothing.
func (s Site) CheckNotPublic(ctx context.Context, url, scope string) error {
	bucket, root, _ := s3text.ParseURL(url) // Bucket refuses an empty name
	policy := s.bucketPolicy(ctx, bucket)
	isPublic := func(kind string) bool { return policy.isPublic(bucket + "/" + engine.ScopeKey(root, kind, scope)) }
	if !slices.ContainsFunc([]string{"scopes", "claims", "counters"}, isPublic) {
		return nil
	}
	return &engine.Refusal{
		Reason: engine.ErrStoreUnsafe, URL: "s3://" + bucket + "/" + engine.RootKey(root, ""),
		Detail: "the bucket's policy lets everybody read this prefix, where the scope would record names of users, hosts or tables; " +
			"hide the prefix first, as in docs/reference/policy.md#hiding-s3fence-from-the-public",
	}
}

// bucketPolicy returns the policy of a bucket. It is empty if it can't be read.
func (s Site) bucketPolicy(ctx context.Context, bucket string) (policy bucketPolicy) {
	b, err := s.Bucket(ctx, bucket)
	if err != nil || b.Client == nil {
		return policy
	}
	ctx, cancel := context.WithTimeout(ctx, settingTimeout)
	defer cancel()
	out, err := b.Client.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: &bucket}, retryBriefly)
	if err != nil || json.Unmarshal([]byte(aws.ToString(out.Policy)), &policy) != nil {
		return bucketPolicy{}
	}
	return policy
}

type bucketPolicy struct{ Statement oneOrMore[policyStatement] }

type policyStatement struct {
	Effect                                   string
	Principal                                principals
	Action, NotAction, Resource, NotResource oneOrMore[string]
	Condition                                map[string]map[string]oneOrMore[conditionValue] // by operator and key
}

// isPublic reports whether anonymous readers certainly get the object at path, which is BUCKET/KEY.
func (p bucketPolicy) isPublic(path string) bool {
	return slices.ContainsFunc(strangers, func(reader stranger) bool { return p.allows(reader, path) })
}

// allows reports whether reader certainly gets the object at path. A condition that can't be evaluated is assumed to keep
// strangers out.
func (p bucketPolicy) allows(reader stranger, path string) bool {
	allowed := false
	for _, s := range p.Statement {
		if !s.coversReading(path) {
			continue
		}
		everybody := slices.Contains(s.Principal.AWS, "*")
		if s.Effect == "Allow" {
			allowed = allowed || (everybody && reader.meets(s) == yes)
			continue
		}
		// A statement without a Principal has a NotPrincipal.
		if (everybody || !s.Principal.given) && reader.meets(s) != no {
			return false
		}
	}
	return allowed
}

// coversReading reports whether the statement's actions and resources include a GET of the object at path.
func (s policyStatement) coversReading(path string) bool {
	action := func(pattern string) bool { return matchesWildcards(strings.ToLower(pattern), "s3:getobject") }
	resource := func(arn string) bool {
		if _, pattern, ok := strings.Cut(arn, ":::"); ok {
			return matchesWildcards(pattern, path)
		}
		return arn == "*"
	}
	return selects(s.Action, s.NotAction, action) && selects(s.Resource, s.NotResource, resource)
}

// selects evaluates an element such as Action, or else its opposite.
func selects(listed, except []string, matches func(string) bool) bool {
	if except != nil {
		return !slices.ContainsFunc(except, matches)
	}
	return slices.ContainsFunc(listed, matches)
}

// matchesWildcards matches text against a policy's pattern, in which * and ? also match a slash.
func matchesWildcards(pattern, text string) bool {
	expr := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern))
	matches, _ := regexp.MatchString("^(?s:"+expr+")$", text) // an invalid pattern matches nothing
	return matches
}

// principals is the element Principal, in which "*" is short for {"AWS": "*"}.
type principals struct {
	AWS   oneOrMore[string]
	given bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *principals) UnmarshalJSON(b []byte) error {
	p.given = true
	if json.Unmarshal(b, &p.AWS) == nil {
		return nil
	}
	type plain principals
	return json.Unmarshal(b, (*plain)(p))
}

// oneOrMore is an element of a policy that needs no brackets around a single value.
type oneOrMore[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (l *oneOrMore[T]) UnmarshalJSON(b []byte) error {
	if b[0] == '[' {
		return json.Unmarshal(b, (*[]T)(l))
	}
	var one T
	if err := json.Unmarshal(b, &one); err != nil {
		return err
	}
	*l = []T{one}
	return nil
}

package policy

import "github.com/s3fence/s3fence/internal/engine"

// hide denies everybody the content of s3fence's own objects in bucket, under any root. They name
// the users and hosts that owned a scope, and a site would serve them with its pages.
func (c *Config) hide(sid, bucket string) statement {
	arn := c.bucketARN(bucket)
	return statement{
		sid: sid, effect: deny, principals: []string{"*"},
		actions:   []string{"s3:GetObject", "s3:GetObjectVersion"},
		resources: []string{arn + "/" + engine.OwnPrefix + "*", arn + "/*/" + engine.OwnPrefix + "*"},
	}
}

// hideFromVisitors has a denial for each way in which a site's visitors reach a bucket on AWS. Each
// matches only a value that no role or user has, so none can lock out a writer or an operator.
func (c *Config) hideFromVisitors(bucket string) []statement {
	var all []statement
	for _, way := range []struct{ sid, operator, key, value string }{
		// This includes the bucket's website endpoint, and any CDN in front of that.
		{"HideFromAnonymous", "StringEquals", "aws:PrincipalType", "Anonymous"},
		// CloudFront with origin access control, and with the older origin access identity.
		{"HideFromCloudFront", "StringEquals", "aws:PrincipalServiceName", "cloudfront.amazonaws.com"},
		{"HideFromCloudFrontOAI", "ArnLike", "aws:PrincipalArn", "arn:" + c.Partition + ":iam::cloudfront:user/*"},
	} {
		s := c.hide(way.sid, bucket)
		s.condition = object{{way.operator, object{{way.key, way.value}}}}
		all = append(all, s)
	}
	return all
}

// hideOnMinIO returns a note with the denial for a public bucket. It needs no condition, since
// MinIO applies a bucket's policy only to anonymous requests. It is a note because a document would
// replace the policy that makes the bucket public.
func (c *Config) hideOnMinIO(bucket string) string {
	text, err := marshal(c.hide("HideFromAnonymous", bucket).object())
	if err != nil {
		panic(err) // as in compact
	}
	return "if the bucket " + bucket + " is public, anybody can read the names of users and hosts in " + engine.OwnPrefix +
		" until you add this statement to the bucket's policy: " + string(text)
}

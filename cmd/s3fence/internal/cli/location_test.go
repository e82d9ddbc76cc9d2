package cli

import (
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	const point = "arn:aws:s3:eu-west-1:123456789012:accesspoint/name"
	for _, tt := range []struct{ url, bucket, key, err string }{
		{"s3://b/k", "b", "k", ""},
		{"s3://b", "b", "", ""},
		{"s3://b/", "b", "", ""},
		{"s3://b//lead", "b", "/lead", ""},
		{"s3://b/a/../b c+%2F?#&ü", "b", "a/../b c+%2F?#&ü", ""},
		{"s3://b/arn:aws:s3:::x/y", "b", "arn:aws:s3:::x/y", ""},
		{"s3://" + point + "/a/b.csv", point, "a/b.csv", ""},
		{"s3://" + point + "//lead", point, "/lead", ""},
		{"s3://" + point, point, "", ""},
		{"s3://" + point + "/", point, "", ""},
		{"s3://" + point + "/a:b", point, "a:b", ""},
		{"s3://arn:aws:s3:eu-west-1:123456789012:accesspoint:name/a/b", "arn:aws:s3:eu-west-1:123456789012:accesspoint:name", "a/b", ""},
		{"s3://arn:aws-cn:s3:cn-north-1:123456789012:accesspoint/name/k", "arn:aws-cn:s3:cn-north-1:123456789012:accesspoint/name", "k", ""},
		{"s3://name-a1b2c3-s3alias/k", "name-a1b2c3-s3alias", "k", ""},

		{"b/k", "", "", "is not s3://BUCKET/KEY"},
		{"s3:///k", "", "", "names no bucket"},
		{"s3://arn:aws:s3:::bucket/k", "", "", "name a bucket as s3://BUCKET/KEY"},
		{"s3://arn:aws:s3:eu-west-1:123456789012:accesspoint/", "", "", "names no access point"},
		{"s3://arn:aws:s3:eu-west-1:123456789012:accesspoint", "", "", "not the ARN of an access point"},
		{"s3://arn:aws:s3:eu-west-1:123456789012:accesspoints/name/k", "", "", "not the ARN of an access point"},
		{"s3://arn:aws:s3:eu-west-1:123456789012:accesspoint:name:k", "", "", "names no access point"},
		{"s3://arn:aws:s3::123456789012:accesspoint/alias.mrap/k", "", "", "multi-region access point"},
		{"s3://arn:aws:s3-object-lambda:eu-west-1:123456789012:accesspoint/name/k", "", "", "Object Lambda"},
		{"s3://arn:aws:s3-outposts:eu-west-1:123456789012:outpost/op-1/accesspoint/name/k", "", "", "Outposts"},
		{"s3://arn:aws:sqs:eu-west-1:123456789012:queue/k", "", "", `service "sqs"`},
		{"s3://arn:aws:s3/k", "", "", "incomplete ARN"},
	} {
		bucket, key, err := ParseURL(tt.url)
		switch {
		case tt.err != "":
			if err == nil || !strings.Contains(err.Error(), tt.err) || ExitCode(err) != 2 {
				t.Errorf("%s: got %q, %q, %v, want an error with %q", tt.url, bucket, key, err, tt.err)
			}
		case err != nil || bucket != tt.bucket || key != tt.key:
			t.Errorf("%s: got %q, %q, %v, want %q, %q", tt.url, bucket, key, err, tt.bucket, tt.key)
		}
	}
}

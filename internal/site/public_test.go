package site

import (
	"encoding/json"
	"testing"
)

func TestPoliciesThatShowState(t *testing.T) {
	const (
		objects = `"Resource": "arn:aws:s3:::www/*"`
		read    = `"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", `
		public  = `{` + read + objects + `}`
		deny    = `{"Effect": "Deny", "Principal": "*", `
		hide    = deny + `"Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::www/.s3fence/*"]`
	)
	for name, tt := range map[string]struct {
		statements string
		want       bool
	}{
		"the usual one":    {`[` + public + `]`, true},
		"without brackets": {public, true},
		"MinIO's form":     {`[{"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["S3:Get*"], ` + objects + `}]`, true},
		"only over TLS":    {`[{` + read + objects + `, "Condition": {"Bool": {"aws:SecureTransport": true}}}]`, true},
		"TLS is required":  {`[` + public + `,` + deny + `"Action": "s3:*", ` + objects + `, "Condition": {"Bool": {"aws:SecureTransport": "false"}}}]`, true},
		"writes denied":    {`[` + public + `,` + deny + `"NotAction": "s3:GetObject", ` + objects + `}]`, true},
		"one role denied":  {`[` + public + `, {"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam::111122223333:role/a"}, "Action": "*", ` + objects + `}]`, true},
		"all but a prefix": {`[{` + read + `"NotResource": "arn:aws:s3:::www/private/*"}]`, true},

		"hidden":                {`[` + public + `,` + hide + `}]`, false},
		"hidden from anonymous": {`[` + hide + `, "Condition": {"StringEquals": {"aws:PrincipalType": "Anonymous"}}},` + public + `]`, false},
		"all others denied":     {`[` + public + `, {"Effect": "Deny", "NotPrincipal": {"AWS": "111122223333"}, "Action": "*", ` + objects + `}]`, false},
		"another prefix":        {`[{` + read + `"Resource": "arn:aws:s3:::www/site/*"}]`, false},
		"only pages":            {`[{` + read + `"Resource": "arn:aws:s3:::www/*.html"}]`, false},
		"only in a VPC":         {`[{` + read + objects + `, "Condition": {"StringEquals": {"aws:SourceVpce": "vpce-1"}}}]`, false},
		"another account":       {`[{"Effect": "Allow", "Principal": {"AWS": "111122223333"}, "Action": "s3:*", ` + objects + `}]`, false},
		"a service":             {`[{"Effect": "Allow", "Principal": {"Service": "logging.s3.amazonaws.com"}, "Action": "s3:*", ` + objects + `}]`, false},
		"only uploads":          {`[{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", ` + objects + `}]`, false},
	} {
		var policy bucketPolicy
		if err := json.Unmarshal([]byte(`{"Statement": `+tt.statements+`}`), &policy); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := policy.isPublic("www/.s3fence/claims/a.json"); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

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
	allowIf := func(condition string) string { return `{` + read + objects + `, "Condition": {` + condition + `}}` }
	denyIf := func(condition string) string {
		return `[` + public + `,` + hide + `, "Condition": {` + condition + `}}]`
	}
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

		"TLS, except for services": {denyIf(`"Bool": {"aws:SecureTransport": "false", "aws:PrincipalIsAWSService": "false"}`), true},
		"TLS, except for a role":   {denyIf(`"Bool": {"aws:SecureTransport": false}, "ArnNotLike": {"aws:PrincipalArn": "arn:aws:iam::*:role/a"}`), true},
		"TLS, in an account":       {denyIf(`"Bool": {"aws:SecureTransport": "false"}, "StringEquals": {"s3:ResourceAccount": "111122223333"}`), true},
		"old TLS, except services": {denyIf(`"NumericLessThan": {"s3:TlsVersion": 1.2}, "BoolIfExists": {"aws:PrincipalIsAWSService": "false"}`), true},
		"only plain HTTP":          {denyIf(`"Bool": {"aws:SecureTransport": "true"}`), true},
		"hidden from a CDN":        {denyIf(`"StringEquals": {"aws:PrincipalServiceName": "cloudfront.amazonaws.com"}`), true},
		"hidden from a role":       {denyIf(`"ArnLike": {"aws:PrincipalArn": "arn:aws:iam::*:role/a"}`), true},
		"hidden from an account":   {denyIf(`"StringEquals": {"aws:PrincipalAccount": ["111122223333"]}`), true},
		"old signatures denied":    {denyIf(`"NumericGreaterThan": {"s3:signatureAge": "600000"}`), true},
		"some addresses denied":    {denyIf(`"IpAddress": {"aws:SourceIp": ["203.0.113.0/24", "192.0.2.7"]}`), true},
		"a crawler denied":         {denyIf(`"StringLike": {"aws:UserAgent": "*bot*"}`), true},
		"all but some addresses":   {allowIf(`"NotIpAddress": {"aws:SourceIp": "203.0.113.0/24"}`), true},
		"every address":            {allowIf(`"IpAddress": {"aws:SourceIp": "0.0.0.0/0"}`), true},
		"a key that may be absent": {allowIf(`"StringEqualsIfExists": {"aws:SourceVpce": "vpce-1"}`), true},

		"denied outside a VPC":      {denyIf(`"StringNotEquals": {"aws:SourceVpce": "vpce-1"}`), false},
		"denied outside an office":  {denyIf(`"NotIpAddress": {"aws:SourceIp": "203.0.113.0/24"}, "Bool": {"aws:ViaAWSService": "false"}`), false},
		"denied to every address":   {denyIf(`"IpAddress": {"aws:SourceIp": "0.0.0.0/0"}`), false},
		"denied to both halves":     {denyIf(`"IpAddress": {"aws:SourceIp": ["0.0.0.0/1", "128.0.0.0/1"]}`), false},
		"denied outside a company":  {denyIf(`"StringNotEqualsIfExists": {"aws:PrincipalOrgID": "o-1"}, "BoolIfExists": {"aws:PrincipalIsAWSService": "false"}`), false},
		"denied to other accounts":  {denyIf(`"StringNotEquals": {"aws:PrincipalAccount": "111122223333"}`), false},
		"denied to other users":     {denyIf(`"StringNotLike": {"aws:userId": ["AROA1:*", "111122223333"]}`), false},
		"denied without a secret":   {denyIf(`"StringNotLike": {"aws:Referer": "secret"}`), false},
		"denied without an ARN":     {denyIf(`"Null": {"aws:PrincipalArn": "true"}`), false},
		"denied in another case":    {denyIf(`"StringEqualsIgnoreCase": {"aws:principaltype": "ANONYMOUS"}`), false},
		"denied by an unknown key":  {denyIf(`"StringEquals": {"s3:ExistingObjectTag/private": "yes"}`), false},
		"denied by an unknown test": {denyIf(`"StringResembles": {"aws:PrincipalType": "x"}`), false},
		"denied by a variable":      {denyIf(`"StringEquals": {"aws:PrincipalAccount": "${aws:userid}"}`), false},
		"only for a company":        {allowIf(`"ForAnyValue:StringLike": {"aws:PrincipalOrgPaths": "o-1/*"}`), false},
		"only for an office":        {allowIf(`"IpAddressIfExists": {"aws:SourceIp": "203.0.113.0/24"}`), false},
		"only with a secret":        {allowIf(`"StringEquals": {"aws:UserAgent": "secret"}`), false},
		"only tagged objects":       {allowIf(`"StringEquals": {"s3:ExistingObjectTag/public": "yes"}`), false},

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

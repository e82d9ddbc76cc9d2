package policy_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// siteKeys says of each key whether a site's visitors may read it.
var siteKeys = map[string]bool{
	"index.html":                      true,
	"reports/a.s3fence/b":             true,
	".well-known/security.txt":        true,
	".s3fence/claims/nightly.json":    false,
	".s3fence/staging/0123":           false,
	"team/.s3fence/counters/job.json": false,
}

func TestVisitorsOfASite(t *testing.T) {
	callers := []struct {
		name, arn, key, value string
		visitor               bool
	}{
		{"anonymous", "", "aws:PrincipalType", "Anonymous", true},
		{"origin access control", "", "aws:PrincipalServiceName", "cloudfront.amazonaws.com", true},
		{"origin access identity", "arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity E1", "aws:PrincipalType", "User", true},
		{"writer", writer, "aws:PrincipalType", "AssumedRole", false},
		{"administrator", admin, "aws:PrincipalType", "AssumedRole", false},
		{"user of another account", stranger, "aws:PrincipalType", "User", false},
		{"root user", "arn:aws:iam::111122223333:root", "aws:PrincipalType", "Account", false},
	}
	public := parse(t, everything)
	for name, c := range configs() {
		docs, _ := documents(t, c, policy.Bucket)
		for _, d := range docs {
			own := parse(t, d.JSON())
			for _, who := range callers {
				for key, served := range siteKeys {
					want := yes
					if who.visitor && !served {
						want = no
					}
					for _, action := range []string{"s3:GetObject", "s3:GetObjectVersion"} {
						r := policytest.Request{
							Principal: who.arn, Action: action, Resource: "arn:aws:s3:::" + d.On + "/" + key,
							Context: map[string][]string{who.key: {who.value}},
						}
						if got, sid := policytest.Decide(r, public, own); got != want {
							t.Errorf("%s: %s of %s by %s: %s by %q, want %s", name, action, r.Resource, who.name, got, sid, want)
						}
					}
				}
			}
		}
	}
}

// The statement in the note hides s3fence's own objects in a public bucket, but not from a writer.
func TestVisitorsOnMinIO(t *testing.T) {
	s := serverstest.SharedMinIO(t)
	root, bucket := minioBucket(t, s)
	docs, notes := documents(t, policy.Config{Bucket: bucket, Scopes: []string{"nightly"}, Dialect: policy.MinIO}, policy.Writer)
	job, err := as(t, s, docs[0].JSON())
	if err != nil {
		t.Fatal(err)
	}
	_, statement, _ := strings.Cut(strings.Join(notes, "\n"), "add this statement to the bucket's policy: ")
	statement, _, _ = strings.Cut(statement, "\n")
	text := fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::%s/*"]}, %s]}`, bucket, statement)
	if _, err := root.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: &text}); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	for key, served := range siteKeys {
		out, err := root.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x")})
		if err != nil {
			t.Fatal(err)
		}
		for _, query := range []string{"", "?versionId=" + aws.ToString(out.VersionId)} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/"+bucket+"/"+key+query, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if denied := resp.StatusCode == http.StatusForbidden; denied == served {
				t.Errorf("anonymous GET of %s%s: %s", key, query, resp.Status)
			}
		}
		if _, err := job.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: &key}); err != nil {
			t.Errorf("the writer reads %s: %v", key, err)
		}
	}
}

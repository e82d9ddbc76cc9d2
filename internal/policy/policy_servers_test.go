package policy_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// as returns a client with the permissions of a policy. It uses a root user session
// limited to that policy, which MinIO evaluates like a user's policy.
func as(t *testing.T, s *servers.Server, text []byte) (*s3.Client, error) {
	t.Helper()
	var short bytes.Buffer // MinIO accepts at most 2,048 characters
	if err := json.Compact(&short, text); err != nil {
		t.Fatal(err)
	}
	c, err := credentials.NewSTSAssumeRole(s.URL, credentials.STSAssumeRoleOptions{
		AccessKey: s.AccessKey, SecretKey: s.SecretKey, Policy: short.String(), DurationSeconds: int(time.Hour.Seconds()),
	})
	if err != nil {
		t.Fatal(err)
	}
	v, err := c.GetWithContext(&credentials.CredContext{Client: http.DefaultClient})
	if err != nil {
		return nil, err
	}
	client := serverstest.S3Client(s)
	o := client.Options()
	o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.SessionToken}, nil
	})
	return s3.New(o), nil
}

func code(err error) string {
	var api smithy.APIError
	if errors.As(err, &api) {
		return api.ErrorCode()
	}
	if err != nil {
		return err.Error()
	}
	return "taken"
}

// What holds on MinIO, and what does not.
func TestMinIO(t *testing.T) {
	s := serverstest.SharedMinIO(t)
	_, bucket := minioBucket(t, s)
	c := policy.Config{Bucket: bucket, Prefix: "reports/", Table: "s3fence", Scopes: []string{"nightly"}, Dialect: policy.MinIO}
	docs, notes := documents(t, c)
	if !strings.Contains(strings.Join(notes, "\n"), "nothing stops a writer that bypasses s3fence from writing unconditionally") {
		t.Errorf("the notes don't say what is not enforced: %q", notes)
	}
	ctx := t.Context()
	clients := map[string]*s3.Client{}
	for _, d := range docs {
		if strings.HasSuffix(d.Name, "-table") {
			continue
		}
		var err error
		if clients[d.Name], err = as(t, s, d.JSON()); err != nil {
			t.Fatalf("MinIO refuses the %s's policy: %v", d.Name, err)
		}
	}
	if len(clients) != 4 {
		t.Fatalf("%d roles", len(clients))
	}
	key, fence := "reports/a", ".s3fence/scopes/nightly.json"
	put := func(who *s3.Client, key string, set func(*s3.PutObjectInput)) (string, error) {
		in := &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x" + key)}
		if set != nil {
			set(in)
		}
		out, err := who.PutObject(ctx, in)
		if err != nil {
			return "", err
		}
		return aws.ToString(out.VersionId), nil
	}
	absent := func(in *s3.PutObjectInput) { in.IfNoneMatch = aws.String("*") }
	version, err := put(clients["writer"], key, absent)
	if err != nil {
		t.Fatalf("a guarded write: %v", err)
	}
	if _, err := put(clients["writer"], fence, absent); err != nil {
		t.Fatalf("a claim: %v", err)
	}
	if _, err := put(clients["writer"], ".s3fence/claims/nightly.json", absent); err != nil {
		t.Fatalf("the record of its owner: %v", err)
	}
	for _, tt := range []struct {
		name                  string
		try                   func(*s3.Client) error
		writer, reader, admin string
	}{
		{"read", func(c *s3.Client) error {
			_, err := c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key})
			return err
		}, "taken", "taken", "taken"},
		{"a missing key", func(c *s3.Client) error {
			_, err := c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: aws.String("reports/none")})
			return err
		}, "NotFound", "NotFound", "NotFound"},
		{"list versions", func(c *s3.Client) error {
			_, err := c.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &bucket, Prefix: &key})
			return err
		}, "taken", "taken", "taken"},
		{"settings", func(c *s3.Client) error {
			_, err := c.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &bucket})
			return err
		}, "taken", "taken", "taken"},
		{"an upload begun and aborted", func(c *s3.Client) error {
			up, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
			if err != nil {
				return err
			}
			_, err = c.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &bucket, Key: &key, UploadId: up.UploadId})
			return err
		}, "taken", "AccessDenied", "taken"},
		{"a key beside the prefix", func(c *s3.Client) error {
			_, err := put(c, "other", absent)
			return err
		}, "AccessDenied", "AccessDenied", "AccessDenied"},
		{"forge the profile", func(c *s3.Client) error {
			_, err := put(c, ".s3fence/profile.json", nil)
			return err
		}, "AccessDenied", "AccessDenied", "taken"},
		{"lifecycle", func(c *s3.Client) error {
			_, err := c.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{Bucket: &bucket,
				LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
					ID: aws.String("all"), Status: types.ExpirationStatusEnabled, Filter: &types.LifecycleRuleFilter{Prefix: aws.String("")},
					Expiration: &types.LifecycleExpiration{Days: aws.Int32(1)},
				}}}})
			return err
		}, "AccessDenied", "AccessDenied", "AccessDenied"},
		{"versioning", func(c *s3.Client) error {
			_, err := c.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{
				Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusSuspended},
			})
			return err
		}, "AccessDenied", "AccessDenied", "AccessDenied"},
		{"delete the bucket", func(c *s3.Client) error {
			_, err := c.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &bucket})
			return err
		}, "AccessDenied", "AccessDenied", "AccessDenied"},
		// The one that MinIO can't stop.
		{"a write with no condition", func(c *s3.Client) error {
			_, err := put(c, key, nil)
			return err
		}, "taken", "AccessDenied", "taken"},
		{"delete a version", func(c *s3.Client) error {
			_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key, VersionId: &version})
			return err
		}, "AccessDenied", "AccessDenied", "taken"},
		{"delete", func(c *s3.Client) error {
			_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
			return err
		}, "taken", "AccessDenied", "taken"},
		{"delete the fence", func(c *s3.Client) error {
			_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &fence})
			return err
		}, "AccessDenied", "AccessDenied", "taken"},
		{"delete many", func(c *s3.Client) error {
			out, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &bucket, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: &fence}}}})
			if err == nil && len(out.Errors) > 0 {
				return errors.New(aws.ToString(out.Errors[0].Code))
			}
			return err
		}, "AccessDenied", "AccessDenied", "taken"},
	} {
		for _, who := range []struct{ name, want string }{{"writer", tt.writer}, {"reader", tt.reader}, {"monitor", tt.reader}, {"admin", tt.admin}} {
			if got := code(tt.try(clients[who.name])); got != who.want {
				t.Errorf("%s by the %s: %s, want %s", tt.name, who.name, got, who.want)
			}
		}
	}
}

// This shows why MinIO has its own dialect: how it answers AWS's policies, and whom its
// bucket policies apply to. The test fails if MinIO adds these conditions.
func TestMinIORefusesConditions(t *testing.T) {
	s := serverstest.SharedMinIO(t)
	root, bucket := minioBucket(t, s)
	c := configs()["plain"]
	c.Bucket = bucket
	docs, _ := documents(t, c)
	for _, d := range docs {
		switch d.Name {
		case "bucket":
			_, err := root.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: aws.String(string(d.JSON()))})
			t.Logf("the bucket's policy: %v", err)
			if code(err) != "MalformedPolicy" {
				t.Errorf("MinIO answers the bucket's policy with %s", code(err))
			}
		case "writer", "admin":
			_, err := as(t, s, d.JSON())
			t.Logf("the %s's policy: %v", d.Name, err)
			if err == nil {
				t.Errorf("MinIO takes the %s's policy", d.Name)
			}
		}
	}
	for _, key := range []string{"s3:if-match", "s3:if-none-match", "s3:ObjectCreationOperation"} {
		_, err := as(t, s, []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": ["s3:PutObject"], "Resource": ["arn:aws:s3:::*"], "Condition": {"Null": {"`+key+`": "true"}}}]}`))
		if err == nil || !strings.Contains(err.Error(), "invalid condition key '"+key+"'") {
			t.Errorf("a user's policy with a condition on %s: %v", key, err)
		}
	}
	deny := `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": {"AWS": ["*"]}, "Action": ["s3:DeleteObject"], "Resource": ["arn:aws:s3:::` + bucket + `/*"]}]}`
	if _, err := root.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: &deny}); err != nil {
		t.Fatal(err)
	}
	all, err := as(t, s, []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := all.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: aws.String("k")}); err != nil {
		t.Errorf("a bucket's policy that denies deletes holds for whoever has credentials: %v", err)
	}
}

// With the bucket's policy enforced in front of a real server, an SDK request is denied
// if it bypasses the guard. Otherwise it passes with its signature intact.
func TestEnforced(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	_, bucket := minioBucket(t, m)
	docs, _ := documents(t, policy.Config{Bucket: bucket, Owned: []string{"s3://" + bucket + "/owned/"}, Admins: []string{admin}}, policy.Bucket)
	p := policytest.NewProxy(t, m.URL, map[string]string{m.AccessKey: admin}, docs[0].JSON())
	at := serverstest.At(m, p.URL)
	all, err := as(t, m, []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	o := all.Options()
	o.BaseEndpoint = &at.URL
	clients := map[string]*s3.Client{"somebody": s3.New(o), "admin": serverstest.S3Client(at)}

	ctx, key, source := t.Context(), "a/k ey+ü", "a/source"
	for _, k := range []string{key, source} {
		if _, err := clients["somebody"].PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &k, Body: strings.NewReader(k), IfNoneMatch: aws.String("*")}); err != nil {
			t.Fatal(err)
		}
	}
	from := aws.String(bucket + "/" + source)
	// MinIO rejects UploadPartCopy in an upload that has a checksum algorithm.
	plain := func(o *s3.Options) { o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired }
	// upload sends an upload without completing it, and then calls end.
	upload := func(c *s3.Client, end func(id *string, parts []types.CompletedPart) error) error {
		up, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key}, plain)
		if err != nil {
			return err
		}
		part, err := c.UploadPart(ctx, &s3.UploadPartInput{
			Bucket: &bucket, Key: &key, UploadId: up.UploadId, PartNumber: aws.Int32(1), Body: strings.NewReader("part"),
		}, plain)
		if err != nil {
			return err
		}
		return end(up.UploadId, []types.CompletedPart{{ETag: part.ETag, PartNumber: aws.Int32(1)}})
	}
	head := func(t *testing.T) *string {
		out, err := clients["admin"].HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		return out.ETag
	}
	for _, tt := range []struct {
		name            string
		try             func(*s3.Client) error
		somebody, admin string
	}{
		{"PutObject, unconditional", func(c *s3.Client) error {
			_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x")})
			return err
		}, "AccessDenied", "AccessDenied"},
		{"PutObject, If-Match", func(c *s3.Client) error {
			_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("y"), IfMatch: head(t)})
			return err
		}, "taken", "taken"},
		{"PutObject, If-None-Match", func(c *s3.Client) error {
			_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("y"), IfNoneMatch: aws.String("*")})
			return err
		}, "PreconditionFailed", "PreconditionFailed"},
		{"PutObject, If-Match: *", func(c *s3.Client) error {
			_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("y"), IfMatch: aws.String("*")})
			return err
		}, "AccessDenied", "AccessDenied"},
		{"CopyObject, unconditional", func(c *s3.Client) error {
			_, err := c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &bucket, Key: &key, CopySource: from})
			return err
		}, "AccessDenied", "AccessDenied"},
		{"CopyObject, If-Match", func(c *s3.Client) error {
			_, err := c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &bucket, Key: &key, CopySource: from, IfMatch: head(t)})
			return err
		}, "AccessDenied", "taken"},
		{"CompleteMultipartUpload, unconditional", func(c *s3.Client) error {
			return upload(c, func(id *string, parts []types.CompletedPart) error {
				_, err := c.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
					Bucket: &bucket, Key: &key, UploadId: id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
				}, plain)
				return err
			})
		}, "AccessDenied", "AccessDenied"},
		{"CompleteMultipartUpload, If-Match", func(c *s3.Client) error {
			return upload(c, func(id *string, parts []types.CompletedPart) error {
				_, err := c.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
					Bucket: &bucket, Key: &key, UploadId: id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}, IfMatch: head(t),
				}, plain)
				return err
			})
		}, "taken", "taken"},
		{"UploadPartCopy and AbortMultipartUpload", func(c *s3.Client) error {
			return upload(c, func(id *string, _ []types.CompletedPart) error {
				if _, err := c.UploadPartCopy(ctx, &s3.UploadPartCopyInput{
					Bucket: &bucket, Key: &key, UploadId: id, PartNumber: aws.Int32(2), CopySource: from,
				}); err != nil {
					return err
				}
				_, err := c.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &bucket, Key: &key, UploadId: id})
				return err
			})
		}, "taken", "taken"},
		{"PutBucketVersioning", func(c *s3.Client) error {
			_, err := c.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{
				Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
			})
			return err
		}, "AccessDenied", "taken"},
		{"DeleteObjects", func(c *s3.Client) error {
			_, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &bucket, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: &source}}}})
			return err
		}, "AccessDenied", "taken"},
		{"DeleteObject", func(c *s3.Client) error {
			_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
			return err
		}, "AccessDenied", "taken"},
		{"DeleteObject of a version", func(c *s3.Client) error {
			_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key, VersionId: aws.String("null")})
			return err
		}, "AccessDenied", "taken"},
		{"DeleteBucket", func(c *s3.Client) error {
			_, err := c.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &bucket})
			return err
		}, "AccessDenied", "BucketNotEmpty"},
	} {
		for _, who := range []struct{ name, want string }{{"somebody", tt.somebody}, {"admin", tt.admin}} {
			if got := code(tt.try(clients[who.name])); got != who.want {
				t.Errorf("%s by %s: %s, want %s", tt.name, who.name, got, who.want)
			}
		}
	}
	if len(p.Denied()) == 0 {
		t.Error("the proxy counted nothing")
	}
}

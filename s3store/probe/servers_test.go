package probe_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/s3store/probe"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// bucket creates a bucket, with or without versioning.
func bucket(t *testing.T, c *s3.Client, versions ...types.BucketVersioningStatus) string {
	t.Helper()
	name := serverstest.Name(t)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name}); err != nil {
		t.Fatal(err)
	}
	for _, v := range versions {
		if _, err := c.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
			Bucket: &name, VersioningConfiguration: &types.VersioningConfiguration{Status: v},
		}); err != nil {
			t.Fatal(err)
		}
	}
	return name
}

func run(t *testing.T, c *s3.Client, bucket string, opts *probe.Options) probe.Report {
	t.Helper()
	r, err := probe.Run(t.Context(), probe.Target{Store: s3store.New(c, bucket, nil), S3: c, Bucket: bucket}, opts)
	show(t, r)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// mustBeEmpty fails if anything is left in the bucket: objects, versions,
// delete markers, uploads.
func mustBeEmpty(t *testing.T, c *s3.Client, bucket string) {
	t.Helper()
	out, err := c.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &bucket})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(out.Versions) + len(out.DeleteMarkers); n > 0 {
		t.Errorf("%d versions are left, the first: %v", n, out.Versions)
	}
	ups, err := c.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: &bucket})
	if err != nil {
		t.Fatal(err)
	}
	if len(ups.Uploads) > 0 {
		t.Errorf("%d uploads are left", len(ups.Uploads))
	}
}

func got(r probe.Report, property string) probe.Check {
	for _, c := range r.Checks {
		if c.Property == property {
			return c
		}
	}
	return probe.Check{}
}

// lifecycle runs the probe only as far as its check of the bucket's lifecycle rules.
func lifecycle(t *testing.T, c *s3.Client, bucket, guarded string) probe.Check {
	t.Helper()
	const property = "bucket-lifecycle"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := probe.Run(ctx, probe.Target{Store: s3store.New(c, bucket, nil), S3: c, Bucket: bucket, Guarded: guarded}, &probe.Options{
		Quick: true,
		Checked: func(c probe.Check) {
			if c.Property == property {
				cancel()
			}
		},
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("%s was not checked: %v", property, err)
	}
	return got(r, property)
}

func TestMinIO(t *testing.T) {
	for _, tt := range []struct {
		name   string
		server func(testing.TB) *servers.Server
		unique bool
		kinds  map[string]guard.ETagKind
	}{
		{"kms", serverstest.SharedMinIO, false,
			map[string]guard.ETagKind{"none": guard.ETagRepeatable, "AES256": guard.ETagRepeatable, "aws:kms": guard.ETagUnique}},
		{"no kms", serverstest.SharedMinIONoKMS, false, map[string]guard.ETagKind{"none": guard.ETagRepeatable}},
		{"no compat", serverstest.SharedMinIONoCompat, true,
			map[string]guard.ETagKind{"none": guard.ETagUnique, "AES256": guard.ETagUnique, "aws:kms": guard.ETagUnique}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := tt.server(t)
			c := serverstest.S3Client(s)
			b := bucket(t, c)
			r := run(t, c, b, &probe.Options{Quick: !full})
			if r.Verdict != probe.Pass || len(r.Limits) > 0 || r.UniqueETags != tt.unique || !r.CompletesAfterChange {
				t.Error("not so")
			}
			// A quick run does not wait for the silent body, and so proves nothing about it.
			if r.TimeLimited != (full && !tt.unique) || len(r.TimeLimitedFailed) > 0 {
				t.Errorf("time-limited %t, failed are %v", r.TimeLimited, r.TimeLimitedFailed)
			}
			if r.LimitedWrites != full || got(r, "limit-create").Verdict != probe.Pass || got(r, "limit-delete").Verdict != probe.Pass || r.ConditionalDelete {
				t.Errorf("limited writes %t, conditional delete %t", r.LimitedWrites, r.ConditionalDelete)
			}
			for k := range map[string]bool{"none": true, "AES256": true, "aws:kms": true} {
				if r.ETagKinds[k] != tt.kinds[k] {
					t.Errorf("ETags of %s are %q", k, r.ETagKinds[k])
				}
			}
			if g := got(r, "conditional-delete").Got; !strings.HasPrefix(g, "ignored") {
				t.Errorf("conditional delete: %s", g)
			}
			if g := got(r, "conditional-copy").Got; !strings.Contains(g, "If-Match ignored") {
				t.Errorf("conditional copy: %s", g)
			}
			mustBeEmpty(t, c, b)
		})
	}
}

// Check everything that time-limited replacement requires, in a quick run that waits for
// it. This takes half a minute, until MinIO drops a silent body.
func TestMinIOTimeLimited(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := serverstest.SharedMinIONoKMS(t)
	c := serverstest.S3Client(s)
	b := bucket(t, c)
	r := run(t, c, b, &probe.Options{Quick: true, TimeLimited: true})
	if r.Verdict != probe.Pass || len(r.Limits) > 0 || !r.TimeLimited || len(r.TimeLimitedFailed) > 0 {
		t.Errorf("%s, limits %v, time-limited %t, failed %v", r.Verdict, r.Limits, r.TimeLimited, r.TimeLimitedFailed)
	}
	mustBeEmpty(t, c, b)
}

// Buckets that keep versions, or used to.
func TestMinIOVersions(t *testing.T) {
	tier.Second(t)
	s := serverstest.SharedMinIO(t)
	c := serverstest.S3Client(s)
	for name, status := range map[string][]types.BucketVersioningStatus{
		"delete-marker":        {types.BucketVersioningStatusEnabled},
		"suspended-versioning": {types.BucketVersioningStatusEnabled, types.BucketVersioningStatusSuspended},
	} {
		t.Run(name, func(t *testing.T) {
			b := bucket(t, c, status...)
			r := run(t, c, b, &probe.Options{Quick: !full, Prefix: "root"})
			if r.Verdict != probe.Pass || len(r.Limits) > 0 || got(r, name).Verdict != probe.Pass {
				t.Errorf("%s: %+v", r.Verdict, got(r, name))
			}
			mustBeEmpty(t, c, b)
		})
	}
}

// The bucket's settings are judged, and never changed.
func TestMinIOLifecycle(t *testing.T) {
	tier.Second(t)
	s := serverstest.SharedMinIO(t)
	c := serverstest.S3Client(s)
	for _, tt := range []struct {
		prefix, guarded string
		warned          bool
	}{{"tmp/", "", true}, {"", "data/", true}, {"tmp/", "data/", false}, {"data/old/", "data/", true}, {".s3fence/", "data/", true}} {
		b := bucket(t, c)
		if _, err := c.PutBucketLifecycleConfiguration(t.Context(), &s3.PutBucketLifecycleConfigurationInput{
			Bucket: &b, LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
				ID: aws.String("old"), Status: types.ExpirationStatusEnabled, Filter: &types.LifecycleRuleFilter{Prefix: &tt.prefix},
				Expiration: &types.LifecycleExpiration{Days: aws.Int32(30)},
			}}},
		}); err != nil {
			t.Fatal(err)
		}
		if check := lifecycle(t, c, b, tt.guarded); (check.Verdict == probe.Warn) != tt.warned {
			t.Errorf("%+v: %+v", tt, check)
		}
		if tt.guarded != "" {
			continue
		}
		if r := run(t, c, b, &probe.Options{Quick: true}); r.Verdict != probe.Pass {
			t.Errorf("a warning made the verdict %s", r.Verdict)
		}
	}
}

// locked creates a bucket with Object Lock.
func locked(t *testing.T, c *s3.Client) string {
	t.Helper()
	b := serverstest.Name(t)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &b, ObjectLockEnabledForBucket: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	return b
}

// retain gives it a default retention.
func retain(t *testing.T, c *s3.Client, bucket string) {
	t.Helper()
	if _, err := c.PutObjectLockConfiguration(t.Context(), &s3.PutObjectLockConfigurationInput{
		Bucket: &bucket, ObjectLockConfiguration: &types.ObjectLockConfiguration{
			ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule:              &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: types.ObjectLockRetentionModeGovernance, Days: aws.Int32(1)}},
		},
	}); err != nil {
		t.Fatal(err)
	}
}

// Under default retention the probe's objects ask for a short one, and are removed when it
// has ended.
func TestMinIORetention(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := serverstest.SharedMinIO(t)
	c := serverstest.S3Client(s)
	b := locked(t, c)
	r := run(t, c, b, &probe.Options{Quick: true})
	if r.Verdict != probe.Pass || !strings.Contains(got(r, "bucket-object-lock").Got, "no default retention") {
		t.Error("not so")
	}
	retain(t, c, b)
	r = run(t, c, b, &probe.Options{Quick: true})
	if g := got(r, "bucket-object-lock").Got; r.Verdict != probe.Pass || g != "every object is kept for a day; the probe's objects ask for 20 s" {
		t.Errorf("%s: %s", r.Verdict, g)
	}
	if g := got(r, "delete-marker"); g.Verdict != probe.Pass {
		t.Errorf("delete marker: %+v", g)
	}
	mustBeEmpty(t, c, b)
}

// If a shorter retention is not allowed, nothing is written. A caller that agrees to
// leave the objects still gets the proof.
func TestMinIORetentionStays(t *testing.T) {
	tier.Second(t)
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	b := locked(t, c)
	retain(t, c, b)
	denied := without(t, b, "s3:PutObjectRetention")
	target := probe.Target{Store: s3store.New(denied, b, nil), S3: denied, Bucket: b}
	if _, err := probe.Run(t.Context(), target, &probe.Options{Quick: true}); !errors.Is(err, probe.ErrRetention) {
		t.Errorf("%v", err)
	}
	mustBeEmpty(t, c, b)
	r, err := probe.Run(t.Context(), target, &probe.Options{Quick: true, Leave: true})
	if err != nil || r.Verdict != probe.Pass {
		t.Errorf("%s, %v", r.Verdict, err)
	}
	if g := got(r, "cleanup"); g.Verdict != probe.Info || !strings.Contains(g.Got, "until their retention ends") {
		t.Errorf("cleanup: %+v", g)
	}
	left, err := c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &b})
	if err != nil || len(left.Contents) > 0 {
		t.Errorf("%d objects without a marker, %v", len(left.Contents), err)
	}
}

// moto passes, except for multipart uploads under If-Match.
func TestMoto(t *testing.T) {
	s := serverstest.SharedMoto(t)
	c := serverstest.S3Client(s)
	b := bucket(t, c)
	r := run(t, c, b, &probe.Options{Quick: !full})
	if r.Verdict != probe.Pass || !slices.Contains(r.Limits, probe.LimitMultipartIfMatch) {
		t.Errorf("%s with limits %v", r.Verdict, r.Limits)
	}
	if want := []string{"limit-expired", "limit-signed", "limit-date"}; !slices.Contains(r.Limits, probe.LimitTimeLimited) ||
		r.TimeLimited || !slices.Equal(r.TimeLimitedFailed, want) {
		t.Errorf("time-limited %t, failed are %v", r.TimeLimited, r.TimeLimitedFailed)
	}
	mustBeEmpty(t, c, b)
}

// The same server, when the conditions are stripped in transit: moto does not check
// signatures, so nothing else gives it away.
func TestStrippedConditions(t *testing.T) {
	tier.Second(t)
	s := serverstest.SharedMoto(t)
	px, err := faultproxy.New(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer px.Close()
	f, err := faultproxy.ParseFault("strip-headers=if-match,if-none-match")
	if err != nil {
		t.Fatal(err)
	}
	px.Add(faultproxy.Rule{Method: "PUT", Times: faultproxy.Forever, Fault: f})
	c := serverstest.S3Client(serverstest.At(s, px.URL()))
	b := bucket(t, c)
	r := run(t, c, b, &probe.Options{Quick: true})
	fails := failing(r, probe.Fail)
	for _, want := range []string{"create-race", "replace-race", "create-existing-refused", "wrong-etag-refused", "if-match-missing-refused"} {
		if !slices.Contains(fails, want) {
			t.Errorf("%s did not fail", want)
		}
	}
}

package probe_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// failing names the properties with a verdict.
func failing(r probe.Report, v probe.Verdict) []string {
	var names []string
	for _, c := range r.Checks {
		if c.Verdict == v {
			names = append(names, c.Property)
		}
	}
	return names
}

// Each liar fails for its own reason. among is the property that names the lie; the
// others are properties that the lie inevitably breaks too.
func TestLiars(t *testing.T) {
	for _, tt := range []struct {
		name  string
		lies  lies
		among string
		got   string
		only  bool
	}{
		{"check then write", lies{gap: 50 * time.Millisecond}, "create-race", "several winners", false},
		{"check then write", lies{gap: 50 * time.Millisecond}, "replace-race", "several winners", false},
		{"ignores conditions", lies{ignore: true}, "create-existing-refused", "accepted: 200", false},
		{"ignores conditions", lies{ignore: true}, "wrong-etag-refused", "accepted: 200", false},
		{"ignores conditions", lies{ignore: true}, "if-match-missing-refused", "accepted: 200", false},
		{"ignores conditions", lies{ignore: true}, "create-race", "several winners", false},
		{"501", lies{unsupported: true}, "create-race", "not supported", false},
		{"if-match creates", lies{ifMatchCreates: true}, "if-match-missing-refused", "accepted: 200", true},
		{"gives unquoted, takes quoted", lies{give: unquotedOnly, take: quotedOnly}, "etag-as-given", "precondition failed", false},
		{"gives quoted, takes unquoted", lies{take: unquotedOnly}, "etag-as-given", "precondition failed", false},
		{"torn HEAD", lies{tornHead: true}, "head-not-torn", "with the metadata of write", false},
		{"torn GET", lies{tornGet: true}, "get-not-torn", "with the", false},
		{"merges metadata", lies{merge: true}, "metadata-replaced", "merged", true},
		{"drops metadata", lies{drop: true}, "metadata-roundtrip", "none of it", false},
		{"cuts metadata", lies{short: 100}, "metadata-roundtrip", "for \"r1:", false},
		{"stale reads", lies{stale: 5 * time.Millisecond}, "read-after-write", "HEAD gives the ETag", false},
		{"writes what it refuses", lies{half: true}, "refused-unchanged", "its bytes differ", false},
	} {
		bubble(t, tt.name+"/"+tt.among, func(t *testing.T) {
			l := newLiar(tt.lies)
			r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, &probe.Options{Quick: true})
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if t.Failed() {
					show(t, r)
				}
			}()
			fails := failing(r, probe.Fail)
			if r.Verdict != probe.Fail || !slices.Contains(fails, tt.among) {
				t.Errorf("%s, failed are %v, not %s among them", r.Verdict, fails, tt.among)
			}
			if tt.only && len(fails) != 1 {
				t.Errorf("failed are %v", fails)
			}
			for _, c := range r.Checks {
				if c.Property == tt.among && !strings.Contains(c.Got, tt.got) {
					t.Errorf("%s got %q, not %q", c.Property, c.Got, tt.got)
				}
			}
			if len(l.objects) > 0 {
				t.Errorf("%d objects are left", len(l.objects))
			}
		})
	}
}

// Stores that differ only in irrelevant ways pass.
func TestHonest(t *testing.T) {
	for name, l := range map[string]lies{
		"quoted":                     {},
		"gives and takes quoted":     {take: quotedOnly},
		"gives and takes unquoted":   {give: unquotedOnly, take: unquotedOnly},
		"gives unquoted, takes both": {give: unquotedOnly},
	} {
		bubble(t, name, func(t *testing.T) {
			s := newLiar(l)
			r, err := probe.Run(t.Context(), probe.Target{Store: s, Remove: s.remove}, &probe.Options{Quick: true})
			if err != nil {
				t.Fatal(err)
			}
			show(t, r)
			if r.Verdict != probe.Pass || len(r.Limits) > 0 || r.UniqueETags || r.ETagKinds["none"] != engine.ETagRepeatable || !r.TimeLimited {
				t.Error("not so")
			}
			if len(s.objects) > 0 {
				t.Errorf("%d objects are left", len(s.objects))
			}
		})
	}
}

func TestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLiar(lies{refuseLong: 1024})
		r, err := probe.Run(t.Context(), probe.Target{Store: s, Remove: s.remove}, &probe.Options{Quick: true})
		if err != nil || r.Verdict != probe.Pass || !slices.Equal(r.Limits, []string{probe.LimitMetadata2KB}) {
			t.Errorf("%s, limits %v, %v", r.Verdict, r.Limits, err)
		}
	})
}

// A store that can't be reached is not a store that lies.
func TestErrorsAreNotVerdicts(t *testing.T) {
	gone := errors.New("connection reset by peer")
	status := func(status int, code string) error {
		return &smithyhttp.ResponseError{
			Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}},
			Err:      &smithy.GenericAPIError{Code: code},
		}
	}
	for name, tt := range map[string]struct {
		err     error
		after   int
		nothing bool // was written
	}{
		"network from the start":      {gone, 0, false},
		"network in the middle":       {gone, 90, false},
		"a body that came too slowly": {status(400, "RequestTimeout"), 90, false},
		"a proxy that waited":         {status(408, ""), 0, false},
		"a full bucket":               {status(400, "XMinioAdminBucketQuotaExceeded"), 0, false},
		"a bucket that fills up":      {status(400, "XMinioAdminBucketQuotaExceeded"), 90, false},
		"too many requests":           {status(429, ""), 0, false},
		"server error":                {status(503, "SlowDown"), 90, false},
		"denied":                      {engine.ErrDenied, 0, true},
		"no bucket":                   {engine.ErrNoBucket, 0, true},
	} {
		bubble(t, name, func(t *testing.T) {
			s := newLiar(lies{fails: tt.err, after: tt.after})
			r, err := probe.Run(t.Context(), probe.Target{Store: s, Remove: s.remove}, &probe.Options{Quick: true})
			if !errors.Is(err, tt.err) || r.Verdict != "" || len(failing(r, probe.Fail)) > 0 {
				t.Errorf("%q, %v, failed are %v", r.Verdict, err, failing(r, probe.Fail))
			}
			if len(s.objects) > 0 {
				t.Errorf("%d objects are left", len(s.objects))
			}
			if c := got(r, "cleanup"); tt.nothing && c.Verdict != "" {
				t.Errorf("nothing was written, and cleanup: %s, %s", c.Verdict, c.Got)
			}
		})
	}
}

// A run that is interrupted in any check ends at once and leaves nothing behind.
func TestInterrupted(t *testing.T) {
	for _, at := range []string{"create-race", "replace-race", "wrong-etag-refused", "read-after-write", "head-not-torn", "overlapped-uploads"} {
		bubble(t, at, func(t *testing.T) {
			s := newLiar(lies{})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var began time.Time
			r, err := probe.Run(ctx, probe.Target{Store: s, Remove: s.remove}, &probe.Options{
				Quick: at == "overlapped-uploads",
				Progress: func(_, _ int, property string) {
					if property == at {
						began = time.Now()
						time.AfterFunc(100*time.Microsecond, cancel)
					}
				},
			})
			if !errors.Is(err, context.Canceled) || r.Verdict != "" || len(failing(r, probe.Fail)) > 0 {
				t.Errorf("%q, %v, failed are %v", r.Verdict, err, failing(r, probe.Fail))
			}
			if d := time.Since(began); d > 2*time.Second {
				t.Errorf("it took %s to end", d)
			}
			if len(s.objects) > 0 {
				t.Errorf("%d objects are left", len(s.objects))
			}
		})
	}
}

func TestEmbedded(t *testing.T) {
	for _, md5 := range []bool{false, true} {
		t.Run(fmt.Sprintf("md5=%v", md5), func(t *testing.T) {
			t.Parallel()
			l, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: md5})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			s := front.Unseal(l.Store("bucket"))
			var calls, checked atomic.Int32
			r, err := probe.Run(t.Context(), probe.Target{Store: s, Remove: func(ctx context.Context, key string) error {
				return l.Remove(ctx, "bucket", key)
			}}, &probe.Options{Quick: !full, Prefix: "some/root", Progress: func(int, int, string) { calls.Add(1) },
				Checked: func(probe.Check) { checked.Add(1) }})
			if err != nil {
				t.Fatal(err)
			}
			show(t, r)
			if r.Verdict != probe.Pass || len(r.Limits) > 0 || r.UniqueETags == md5 || r.TimeLimited != md5 {
				t.Error("not so")
			}
			if n := len(r.Checks); int(calls.Load()) != n || int(checked.Load()) != n {
				t.Errorf("%d calls of progress, %d of checked, %d checks", calls.Load(), checked.Load(), n)
			}
			for _, c := range r.Checks {
				if c.Property == "multipart-if-match" && c.Verdict != probe.Skipped {
					t.Errorf("%+v", c)
				}
				if c.Property == "cleanup" && c.Verdict != probe.Pass {
					t.Errorf("%+v", c)
				}
			}
		})
	}
}

// In a bucket whose policy demands conditions, and allows no deletes and no copies,
// everything that guarded writes need is still proven.
func TestPolicyInForce(t *testing.T) {
	tier.Second(t)
	for name, versions := range map[string][]types.BucketVersioningStatus{
		"no versions": nil, "versions": {types.BucketVersioningStatusEnabled},
	} {
		t.Run(name, func(t *testing.T) {
			m := serverstest.SharedMinIO(t)
			b := bucket(t, serverstest.S3Client(m), versions...)
			docs, _, err := policy.Documents(policy.Config{Bucket: b, Admins: []string{"arn:aws:iam::111122223333:role/admin"}}, policy.Bucket)
			if err != nil {
				t.Fatal(err)
			}
			p := policytest.NewProxy(t, m.URL, nil, docs[0].JSON())
			r := run(t, serverstest.S3Client(serverstest.At(m, p.URL)), b, &probe.Options{Quick: true})
			if r.Verdict != probe.Pass || len(r.Limits) > 0 {
				t.Errorf("%s, %v", r.Verdict, r.Limits)
			}
			skipped := map[string]string{"conditional-delete": "not allowed to delete", "conditional-copy": "not allowed to copy"}
			if versions != nil {
				skipped["delete-marker"] = "not allowed to delete"
			}
			for property, want := range skipped {
				if c := got(r, property); c.Verdict != probe.Skipped || !strings.Contains(c.Got, want) {
					t.Errorf("%s: %s, %s", property, c.Verdict, c.Got)
				}
			}
			if c := got(r, "cleanup"); c.Verdict != probe.Warn || !strings.Contains(c.Got, "someone with permission can remove what is left under") {
				t.Errorf("cleanup: %s, %s", c.Verdict, c.Got)
			}
			for _, d := range p.Denied() {
				if !strings.HasSuffix(d, " DenyDeletes") && !strings.HasSuffix(d, " DenyVersions") && !strings.HasSuffix(d, " DenyCopies") {
					t.Errorf("denied: %s", d)
				}
			}
		})
	}
}

// A store passes under R2's rules, and under those of AWS's Object Lock.
func TestRulesOfServices(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIO(t)
	for name, tt := range map[string]struct {
		rules   func(*faultproxy.Proxy)
		refusal int
	}{
		"R2": {func(p *faultproxy.Proxy) {
			p.AsR2(30 * time.Millisecond)
			// A slow machine never exceeds that rate, so one write is refused in any case.
			p.Add(faultproxy.Rule{Method: http.MethodPut, Nth: 2, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusTooManyRequests}})
		}, http.StatusTooManyRequests},
		"Object Lock": {(*faultproxy.Proxy).ObjectLockAsAWS, http.StatusBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			tt.rules(p)
			c := s3.New(serverstest.S3Client(serverstest.At(m, p.URL())).Options(), func(o *s3.Options) {
				if name != "R2" {
					o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
				}
			})
			b := bucket(t, c)
			r := run(t, c, b, &probe.Options{Quick: true})
			if r.Verdict != probe.Pass || len(r.Limits) > 0 {
				t.Errorf("%s, with the limits %v", r.Verdict, r.Limits)
			}
			for _, property := range []string{"limit-expired", "limit-delete", "limit-date", "copy-source-if-match", "multipart-if-match", "cleanup"} {
				if c := got(r, property); c.Verdict != probe.Pass {
					t.Errorf("%+v", c)
				}
			}
			if !slices.ContainsFunc(p.Requests(), func(r faultproxy.Request) bool { return r.Status == tt.refusal && r.Upstream == 0 }) {
				t.Errorf("nothing was refused with %d", tt.refusal)
			}
			mustBeEmpty(t, c, b)
		})
	}
}

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// lifecycle runs the probe only as far as its check of the bucket's lifecycle rules.
func lifecycle(t *testing.T, c *s3.Client, bucket, guarded string) probe.Check {
	t.Helper()
	const property = "bucket-lifecycle"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := probe.Run(ctx, probe.Target{Store: front.Unseal(s3store.New(c, bucket, nil)), S3: c, Bucket: bucket, Guarded: guarded}, &probe.Options{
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
		kinds  map[string]engine.ETagKind
	}{
		{"kms", serverstest.SharedMinIO, false,
			map[string]engine.ETagKind{"none": engine.ETagRepeatable, "AES256": engine.ETagRepeatable, "aws:kms": engine.ETagUnique}},
		{"no kms", serverstest.SharedMinIONoKMS, false, map[string]engine.ETagKind{"none": engine.ETagRepeatable}},
		{"no compat", serverstest.SharedMinIONoCompat, true,
			map[string]engine.ETagKind{"none": engine.ETagUnique, "AES256": engine.ETagUnique, "aws:kms": engine.ETagUnique}},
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
// leave the objects still gets the store test.
func TestMinIORetentionStays(t *testing.T) {
	tier.Second(t)
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	b := locked(t, c)
	retain(t, c, b)
	denied := without(t, b, "s3:PutObjectRetention")
	target := probe.Target{Store: front.Unseal(s3store.New(denied, b, nil)), S3: denied, Bucket: b}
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

// A real store that must fail: it reads an object and its metadata separately.
func TestVersitygw(t *testing.T) {
	c := serverstest.S3Client(serverstest.Versitygw(t, "posix", "--versioning-dir", t.TempDir(), t.TempDir()))
	for name, versions := range map[string][]types.BucketVersioningStatus{
		"plain": nil, "versions": {types.BucketVersioningStatusEnabled},
	} {
		t.Run(name, func(t *testing.T) {
			b := bucket(t, c, versions...)
			r := run(t, c, b, nil)
			if r.Verdict != probe.Fail {
				t.Errorf("it is a %s", r.Verdict)
			}
		})
	}
}

package probe_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// Bucket settings that may not be read are inferred from answers.
func TestSettingsUnreadable(t *testing.T) {
	tier.Second(t)
	for _, tt := range []struct {
		name         string
		versions     []types.BucketVersioningStatus
		denied       []string
		versioning   string
		deleteMarker probe.Verdict
		marker       string
		cleanup      probe.Verdict
	}{
		{"versions", []types.BucketVersioningStatus{types.BucketVersioningStatusEnabled}, []string{readLock, readVersioning},
			"enabled, inferred from the version", probe.Pass, "the marker is seen", probe.Pass},
		{"versions, not listed", []types.BucketVersioningStatus{types.BucketVersioningStatusEnabled}, []string{readLock, readVersioning, listVersions},
			"enabled, inferred from the version", probe.Limit, "versions can't be listed", probe.Warn},
		{"no versions", nil, []string{readLock, readVersioning, listVersions},
			"not known", probe.Skipped, "not known whether the bucket keeps versions", probe.Pass},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := serverstest.S3Client(serverstest.SharedMinIO(t))
			b := bucket(t, c, tt.versions...)
			r := run(t, without(t, b, tt.denied...), b, &probe.Options{Quick: true})
			if r.Verdict != probe.Pass {
				t.Errorf("it is a %s", r.Verdict)
			}
			if g := got(r, "bucket-versioning").Got; !strings.HasPrefix(g, tt.versioning) {
				t.Errorf("versioning: %s", g)
			}
			if g := got(r, "delete-marker"); g.Verdict != tt.deleteMarker || !strings.Contains(g.Got, tt.marker) {
				t.Errorf("delete marker: %s, %s", g.Verdict, g.Got)
			}
			if g := got(r, "cleanup"); g.Verdict != tt.cleanup {
				t.Errorf("cleanup: %s, %s", g.Verdict, g.Got)
			}
			mustBeEmpty(t, c, b)
		})
	}
}

// An invalid bucket name produces an error, not a table of failures.
func TestBucketName(t *testing.T) {
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	for _, b := range []string{"A_b", "buck4?x"} {
		r, err := probe.Run(t.Context(), probe.Target{Store: front.Unseal(s3store.New(c, b, nil)), S3: c, Bucket: b}, &probe.Options{Quick: true})
		if err == nil || !strings.Contains(err.Error(), "s3://"+b) || r.Verdict != "" || len(failing(r, probe.Fail)) > 0 {
			t.Errorf("%s: %s, %v", b, r.Verdict, err)
		}
		t.Log(err)
	}
}

// A rule that expires objects is reported with all its filters.
func TestLifecycleFilter(t *testing.T) {
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	tag := func(k string) types.Tag { return types.Tag{Key: aws.String(k), Value: aws.String("yes")} }
	one := tag("tmp")
	for want, f := range map[string]*types.LifecycleRuleFilter{
		`under "" with the tag tmp=yes:`:                        {Tag: &one},
		`under "a/" with the tag tmp=yes with the tag old=yes:`: {And: &types.LifecycleRuleAndOperator{Prefix: aws.String("a/"), Tags: []types.Tag{tag("tmp"), tag("old")}}},
	} {
		b := bucket(t, c)
		if _, err := c.PutBucketLifecycleConfiguration(t.Context(), &s3.PutBucketLifecycleConfigurationInput{
			Bucket: &b, LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
				ID: aws.String("old"), Status: types.ExpirationStatusEnabled, Filter: f, Expiration: &types.LifecycleExpiration{Days: aws.Int32(30)},
			}}},
		}); err != nil {
			t.Fatal(err)
		}
		if g := lifecycle(t, c, b, "").Got; !strings.Contains(g, want) {
			t.Errorf("%s, not %s", g, want)
		}
	}
}

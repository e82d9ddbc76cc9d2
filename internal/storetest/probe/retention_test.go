package probe_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// If the default retention may not be read, a run leaves only one version behind.
func TestRetentionUnreadable(t *testing.T) {
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	b := locked(t, c)
	retain(t, c, b)
	denied := without(t, b, readLock, readVersioning)
	_, err := probe.Run(t.Context(), probe.Target{Store: front.Unseal(s3store.New(denied, b, nil)), S3: denied, Bucket: b}, nil)
	if err == nil || !strings.Contains(err.Error(), "retention") || !strings.Contains(err.Error(), "s3://"+b+"/.s3fence/probe-") {
		t.Errorf("%v", err)
	}
	out, err := c.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &b})
	if err != nil || len(out.Versions) != 1 {
		t.Errorf("%d versions are left, %v", len(out.Versions), err)
	}
}

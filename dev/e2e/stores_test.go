package e2e

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// TestStoreScripts runs the scripts about what exclusive scopes need from a store.
func TestStoreScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "late-deletes", "owned-versions")
	serverstest.KeepVersions(t, m, "owned-versions")

	target, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	through, admin := httputil.NewSingleHostReverseProxy(target), serverstest.S3Client(m)
	late := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodDelete || !r.URL.Query().Has("X-Amz-Expires") {
			through.ServeHTTP(w, r)
			return
		}
		bucket, key, _ := strings.Cut(r.URL.Path[1:], "/")
		if _, err := admin.DeleteObject(r.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: &key}); err != nil {
			t.Error(err)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(late.Close)

	enforced := policytest.NewProxy(t, m.URL, nil, []byte(succeeds(t, m, "policy", "--exclusive", "s3://owned-versions/reports",
		"--issuer", "s3://owned-versions", "--role", "bucket", "--admin-arn", "arn:aws:iam::111122223333:role/admin")))
	t.Cleanup(func() {
		if !t.Failed() && (len(enforced.Denied()) > 0 || !slices.Contains(enforced.Actions(), "s3:DeleteObject")) {
			t.Errorf("asked for %v, denied %v", enforced.Actions(), enforced.Denied())
		}
	})
	env := serverEnv(m, m)
	env["LATE_DELETES"], env["ENFORCED"] = late.URL, enforced.URL
	runScripts(t, "testdata/stores", env)
}

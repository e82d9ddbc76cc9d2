package e2e

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Unlike MinIO, S3 returns 403 for a missing key if the caller may not list the bucket.
func TestDemoWithoutListPermission(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "demo-unlisted")
	p := proxyTo(t, m.URL)
	p.ModifyResponse = func(r *http.Response) error {
		if r.StatusCode != http.StatusNotFound {
			return nil
		}
		const denial = "<Error><Code>AccessDenied</Code></Error>"
		original := r.Body
		r.StatusCode, r.Body = http.StatusForbidden, io.NopCloser(strings.NewReader(denial))
		r.Header = http.Header{"Content-Length": {strconv.Itoa(len(denial))}}
		return original.Close()
	}
	out, err := program(t, serverstest.At(m, listenWith(t, p)), "demo", "s3://demo-unlisted/mine").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "refused: stale token 1 ") {
		t.Errorf("%v: %s", err, out)
	}
}

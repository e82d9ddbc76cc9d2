package e2e

import (
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// TestDemandedHeaders runs commands in buckets whose policies demand a header of every write.
// As on AWS, the parts and the completion of an upload need none.
func TestDemandedHeaders(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	demands := map[string][2]string{
		"demands-aes": {"X-Amz-Server-Side-Encryption", "AES256"},
		"demands-kms": {"X-Amz-Server-Side-Encryption", "aws:kms"},
		"demands-acl": {"X-Amz-Acl", "bucket-owner-full-control"},
	}
	for bucket := range demands {
		makeBuckets(t, m, bucket)
	}
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	through := httputil.NewSingleHostReverseProxy(to)
	front := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q, header := r.URL.Query(), demands[strings.Split(r.URL.Path, "/")[1]]
		if (r.Method == http.MethodPut && !q.Has("uploadId") || r.Method == http.MethodPost && q.Has("uploads")) && r.Header.Get(header[0]) != header[1] {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code><Message>User is not authorized to perform: s3:PutObject with an explicit deny in a service control policy</Message></Error>")
			return
		}
		through.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	runScripts(t, "testdata/headers", serverEnv(serverstest.At(m, front.URL), m))
}

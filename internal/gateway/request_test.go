package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/gateway"
)

// TestBadRequests: malformed or misdirected requests are refused.
func TestBadRequests(t *testing.T) {
	l := openLocal(t)
	s := front.Unseal(l.Store("bucket"))
	w := &gatewayFixture{store: s, bucket: "bucket", forward: gateway.FromStore(s), issuer: l}
	o := w.owner(t)
	send := func(method, path, body string) (int, string) {
		resp := o.raw(t, method, path, strings.NewReader(body), int64(len(body)))
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Error(err)
		}
		return resp.StatusCode, string(b)
	}
	for _, tt := range []struct {
		method, path, body string
		status             int
		code               string
	}{
		{"POST", "/bucket?delete", "<Delete>", 400, "MalformedXML"},
		{"POST", "/bucket?delete", "<Delete></Delete>", 400, "MalformedXML"},
		{"POST", "/bucket?delete", strings.Repeat(" ", 3<<20), 400, "MalformedXML"},
		{"POST", "/bucket/k?uploadId=x", "<CompleteMultipartUpload/>", 404, "NoSuchUpload"},
		{"PUT", "/bucket/k?partNumber=0&uploadId=x", "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/k?partNumber=10001&uploadId=x", "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/k?retention", "<Retention/>", 403, "AccessDenied"},
		{"PUT", "/bucket/k?legal-hold", "", 403, "AccessDenied"},
		{"PUT", "/bucket?policy", "{}", 403, "AccessDenied"},
		{"DELETE", "/bucket", "", 403, "AccessDenied"},
		{"DELETE", "/bucket/k?versionId=1", "", 403, "AccessDenied"},
		{"POST", "/bucket", "form", 501, "NotImplemented"},
		{"POST", "/bucket/k?select&select-type=2", "", 501, "NotImplemented"},
		{"GET", "/bucket/k?unheard-of", "", 501, "NotImplemented"},
		{"PATCH", "/bucket/k", "", 501, "NotImplemented"},
		{"GET", "/other/k", "", 404, "NoSuchBucket"},
		{"GET", "/bucket/.s3fence/profile.json", "", 404, "NoSuchKey"},
		{"PUT", "/bucket/.s3fence/x", "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/" + strings.Repeat("k", 1025), "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/a%00b", "x", 400, "InvalidArgument"},
		{"GET", "/bucket?list-type=2&max-keys=x", "", 400, "InvalidArgument"},
		{"GET", "/bucket?list-type=2&continuation-token=x", "", 400, "InvalidArgument"},
		{"GET", "/bucket?encoding-type=x", "", 400, "InvalidArgument"},
		{"GET", "/bucket?uploads&max-uploads=-1", "", 400, "InvalidArgument"},
	} {
		if status, body := send(tt.method, tt.path, tt.body); status != tt.status || !strings.Contains(body, "<Code>"+tt.code+"</Code>") {
			t.Errorf("%s %.60s: %d %.300s, want %d %s", tt.method, tt.path, status, body, tt.status, tt.code)
		}
	}
	// Keys that look like paths are treated as plain keys.
	for _, path := range []string{"/bucket/../../etc/passwd", "/bucket//double", "/bucket/a/./b"} {
		if status, body := send("PUT", path, "x"); status != 200 {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	// Requests from web pages, and for other host names.
	for name, change := range map[string]func(*http.Request){
		"origin": func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") },
		"fetch":  func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
		"host":   func(r *http.Request) { r.Host = "evil.example" },
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, o.url+"/bucket/k", nil)
		if err != nil {
			t.Fatal(err)
		}
		change(r)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s: %s", name, resp.Status)
		}
	}
}

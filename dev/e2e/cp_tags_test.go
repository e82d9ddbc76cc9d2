//go:build unix

package e2e

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"testing"
)

// Without permission to read tags, cp refuses only a source that is known to have some.
func TestCopyThatWouldLoseTags(t *testing.T) {
	t.Parallel()
	u := aNewUser(t)
	store, err := url.Parse(u.minio.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(store)
	denying := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("tagging") {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	out := u.url + "out/"
	u = u.with("AWS_ENDPOINT_URL", denying, "S3FENCE_NO_PROOF", "1", "S3FENCE_SCOPE", out)
	u.run(t, 0, "", "put", "--tags", "keep=no", "main_test.go", out+"tagged")
	u.run(t, 1, "the source has tags", "cp", out+"tagged", out+"copy")
	u.run(t, 1, "not found", "stat", out+"copy")
	u.run(t, 0, "", "put", "main_test.go", out+"plain")
	u.run(t, 0, "created", "cp", out+"plain", out+"copy")
}

//go:build unix

package e2e

import (
	"io"
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A likeNginx is a proxy with nginx's defaults: it drops headers whose names have _ or ., and
// refuses bodies over 1 MiB. Its switches add faults.
type likeNginx struct {
	// cache sends HEAD on as GET and drops Range, as proxy_cache does.
	cache atomic.Bool
	// broken lets every racer win, and fails the requests of the store test's next test.
	broken atomic.Bool
}

// before returns the user with the proxy in front of their store.
func (p *likeNginx) before(t *testing.T, u user) user {
	target, err := url.Parse(u.minio.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // it is signed
		maps.DeleteFunc(r.Out.Header, func(name string, _ []string) bool { return strings.ContainsAny(name, "_.") })
		if p.cache.Load() && r.In.Method == http.MethodHead {
			r.Out.Method = http.MethodGet
		}
		if p.cache.Load() {
			r.Out.Header.Del("Range")
		}
	}, ModifyResponse: func(r *http.Response) error {
		if p.broken.Load() && r.StatusCode == http.StatusPreconditionFailed && strings.Contains(r.Request.URL.Path, "/create-") {
			_ = r.Body.Close()
			*r = http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"0123456789abcdef0123456789abcdef"`}}, Body: http.NoBody}
		}
		return nil
	}}
	next := make(chan bool)
	return u.with("AWS_ENDPOINT_URL", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case next <- true:
		default:
		}
		switch {
		case r.ContentLength > 1<<20:
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			_, _ = io.WriteString(w, "<html>\r\n<head><title>413 Request Entity Too Large</title></head>\r\n<body><hr></body>\r\n</html>\r\n")
		case strings.Contains(r.URL.Path, "/silent-") && r.URL.Query().Has("X-Amz-Expires"):
			// nginx drops a stalled body after a minute. It has stalled once the store test sends its next request.
			_, _ = io.CopyN(io.Discard, r.Body, r.ContentLength*2/5)
			<-next
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_ = conn.Close()
			}
		case p.broken.Load() && r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/replace-"):
			w.WriteHeader(http.StatusBadGateway)
		default:
			proxy.ServeHTTP(w, r)
		}
	})))
}

// A store test names what a proxy does. A failure that it has seen is saved even if it can't finish,
// and the hint leads out of that once the proxy is repaired.
func TestBehindProxy(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var proxy likeNginx
	u := proxy.before(t, aNewUser(t))
	job := []string{"run", u.url + "reports/", "--", "true"}

	proxy.cache.Store(true)
	u.run(t, 1, "a proxy probably turns HEAD into GET.*proxy_cache off", "doctor", "--quick", u.url)
	proxy.cache.Store(false)

	proxy.broken.Store(true)
	u.run(t, 15, `it fails create-race \(several winners in`, job...)
	proxy.broken.Store(false)
	said := u.run(t, 15, "its profile says that it fails: create-race\n", job...)
	env := append(u.environ(), "S3FENCE_LOCAL=")
	code, report, _ := runHint(t, "other-store", said, "", env...)
	report = strings.Join(strings.Fields(report), " ")
	if code != 0 || strings.Contains(report, "limits:") || !strings.Contains(report, "ignore_invalid_headers off") || !strings.Contains(report, "client_max_body_size 0") {
		t.Fatalf("the hint exits with %d", code)
	}
	u.run(t, 0, "is now a scope", job...)

	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, make([]byte, 2<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	u.run(t, 1, "a proxy limits the size(?s:.*)hint: .*client_max_body_size 0", "put", "--scope", u.url+"reports/", large, u.url+"reports/large")
}

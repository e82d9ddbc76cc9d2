// Package likeaws is a proxy that makes MinIO respond to the completions of multipart uploads, and date its errors, as
// other projects have recorded it for AWS. MinIO itself returns 204 for the abort of an ended upload.
package likeaws

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// Proxy returns the URL of a proxy for the server at target. A repeated completion gets the first
// response again, as in a versioned bucket. A completion that fails for its condition, its parts or a
// missing upload gets its error inside a 200, which AWS does only sometimes.
func Proxy(t *testing.T, target string) string {
	t.Helper()
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}
	p := &proxy{store: httputil.NewSingleHostReverseProxy(to)}
	p.store.Transport = transport
	p.store.ModifyResponse = BackdateError
	p.store.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	server := loopback.NewUnstartedServer(http.HandlerFunc(p.serve))
	server.Config.ReadTimeout = time.Minute // the store test requires that a stalled body is dropped
	server.Config.IdleTimeout = time.Hour
	server.Start()
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(server.Close)
	return server.URL
}

// BackdateError dates an error response two seconds early. It is for [httputil.ReverseProxy.ModifyResponse].
func BackdateError(r *http.Response) error {
	if date, err := http.ParseTime(r.Header.Get("Date")); err == nil && r.StatusCode >= http.StatusBadRequest {
		r.Header.Set("Date", date.Add(-2*time.Second).Format(http.TimeFormat))
	}
	return nil
}

type proxy struct {
	store       *httputil.ReverseProxy
	completions sync.Map // of *completion, by path, upload id and list of parts
}

type completion struct {
	mu        sync.Mutex
	succeeded *httptest.ResponseRecorder
}

func (p *proxy) serve(w http.ResponseWriter, r *http.Request) {
	id := r.URL.Query().Get("uploadId")
	if r.Method != http.MethodPost || id == "" {
		p.store.ServeHTTP(w, r)
		return
	}
	parts, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	r.Body = io.NopCloser(bytes.NewReader(parts))
	entry, _ := p.completions.LoadOrStore([3]string{r.URL.Path, id, string(parts)}, new(completion))
	c := entry.(*completion)
	c.mu.Lock()
	defer c.mu.Unlock()

	response := httptest.NewRecorder()
	p.store.ServeHTTP(response, r)
	switch {
	case response.Code == http.StatusOK:
		c.succeeded = response
	case !rejectsCompletion(response):
	case c.succeeded != nil:
		response = c.succeeded
	default:
		response.Code = http.StatusOK
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes())
}

// rejectsCompletion reports whether the store has rejected the completion itself, and not its signature.
func rejectsCompletion(r *httptest.ResponseRecorder) bool {
	switch r.Code {
	case http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed:
		return true
	}
	return bytes.Contains(r.Body.Bytes(), []byte("<Code>InvalidPart")) || bytes.Contains(r.Body.Bytes(), []byte("<Code>EntityTooSmall"))
}

package gateway_test

import (
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// The timeout cancels the request before the read returns. The answer is the same if the guard
// notices the cancellation first.
func TestSilentBodyCancelsFirst(t *testing.T) {
	l := openLocal(t)
	o := (&gatewayFixture{store: front.Unseal(l.Store("bucket")), bucket: "bucket", forward: gateway.FromStore(front.Unseal(l.Store("bucket"))), issuer: l}).unserved(t)
	o.gateway.SetTimes(0, time.Millisecond)
	srv := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answered := make(chan struct{})
		defer close(answered)
		r = r.Clone(r.Context())
		r.Body = &heldError{ReadCloser: r.Body, until: answered}
		o.gateway.ServeHTTP(w, r)
	}))
	defer srv.Close()
	o.url = srv.URL
	r, pipe := io.Pipe()
	defer pipe.Close()
	b, err := io.ReadAll(o.raw(t, http.MethodPut, "/bucket/silent", r, 20<<20).Body)
	if !strings.Contains(string(b), "<Code>RequestTimeout</Code>") || err != nil {
		t.Errorf("%s, %v", b, err)
	}
}

// heldError delays the first read that fails.
type heldError struct {
	io.ReadCloser
	until <-chan struct{}
	held  atomic.Bool
}

func (h *heldError) Read(p []byte) (int, error) {
	n, err := h.ReadCloser.Read(p)
	if err != nil && !h.held.Swap(true) {
		<-h.until
	}
	return n, err
}

// TestSilentBody: a client that stalls in the middle of a body blocks nothing, and a client
// that is merely slow is served.
func TestSilentBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLocal(t)
		s := front.Unseal(l.Store("bucket"))
		w := &gatewayFixture{store: s, bucket: "bucket", forward: gateway.FromStore(s), issuer: l}
		o := w.inBubble(t)
		o.gateway.SetTimes(0, 300*time.Millisecond)
		for _, size := range []int64{1 << 20, 20 << 20} {
			r, pipe := io.Pipe()
			go func() { _, _ = pipe.Write(make([]byte, 1000)) }()
			resp := o.raw(t, http.MethodPut, "/bucket/silent", r, size)
			b, err := io.ReadAll(resp.Body)
			if resp.StatusCode != http.StatusBadRequest || !strings.Contains(string(b), "<Code>RequestTimeout</Code>") || err != nil {
				t.Errorf("%d bytes: %d %s, %v", size, resp.StatusCode, b, err)
			}
			pipe.Close()
		}
		r, pipe := io.Pipe()
		go func() {
			for range 8 {
				_, _ = pipe.Write(make([]byte, 1000))
				time.Sleep(100 * time.Millisecond)
			}
			pipe.Close()
		}()
		if resp := o.raw(t, http.MethodPut, "/bucket/slow", r, 8000); resp.StatusCode != http.StatusOK {
			t.Error(resp.Status)
		}
		time.Sleep(500 * time.Millisecond) // longer than the idle timeout: the connection stays open
		if resp := o.raw(t, http.MethodGet, "/bucket/slow", nil, 0); resp.StatusCode != http.StatusOK || resp.ContentLength != 8000 {
			t.Error(resp.Status)
		}
		if resp := o.raw(t, http.MethodGet, "/bucket/silent", nil, 0); resp.StatusCode != http.StatusNotFound {
			t.Error(resp.Status)
		}
	})
}

// TestContinueWithoutBody: botocore stalls at its next request unless it gets what it expects.
func TestContinueWithoutBody(t *testing.T) {
	o := localFixture(t).owner(t)
	var continued atomic.Bool
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{Got1xxResponse: func(code int, _ textproto.MIMEHeader) error {
		continued.Store(code == http.StatusContinue)
		return nil
	}})
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, o.url+"/bucket/_SUCCESS", nil)
	must(t, err)
	r.Header.Set("Expect", "100-continue")
	if resp := o.do(t, r); resp.StatusCode != http.StatusOK || !continued.Load() {
		t.Errorf("%s, after 100 Continue: %v", resp.Status, continued.Load())
	}
}

//go:build linux

package stores

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// grace is how long s3fence waits for the answer to a write before it may hang up.
const grace = 3 * time.Second

// relay forwards the requests of one process to the store's first node, and first passes each to before.
// Its Close waits for the answers.
//
// On a busy machine the store may need longer than the grace, and s3fence then hangs up as documented.
// So the relay passes a hang-up on only while the process is too young to have waited that long.
func (s *store) relay(t *testing.T, before func(*http.Request)) *httptest.Server {
	begun := time.Now()
	node, err := url.Parse(s.node(0).URL)
	check(t, err)
	proxy := httputil.NewSingleHostReverseProxy(node)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	forward := func(w http.ResponseWriter, r *http.Request) {
		ctx, hangUp := context.WithCancel(context.WithoutCancel(r.Context()))
		defer hangUp()
		stop := context.AfterFunc(r.Context(), func() {
			if time.Since(begun) < grace {
				hangUp()
			}
		})
		defer stop()
		before(r)
		proxy.ServeHTTP(w, r.WithContext(ctx))
	}
	return loopback.NewServer(http.HandlerFunc(forward))
}

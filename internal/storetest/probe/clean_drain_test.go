package probe

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A Store does not disconnect during a write, so an interrupted PUT can be applied after its call has returned.
func TestCleanUpWaitsForWritesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		var delayed atomic.Bool
		s := &simulated{defect: safe, fault: func(r *http.Request, serve handler) (*http.Response, error) {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "overlap") && !delayed.Swap(true) {
				body, _ := io.ReadAll(r.Body)
				r.Body = io.NopCloser(strings.NewReader(string(body)))
				httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{}) // so the request counts as sent
				interrupt()
				time.Sleep(2 * time.Second)
			}
			return serve(r)
		}}
		_, err := Run(ctx, s.target(), &Options{Quick: true})
		time.Sleep(time.Minute)
		s.mu.Lock()
		defer s.mu.Unlock()
		if !delayed.Load() || len(s.objects) > 0 {
			t.Errorf("%d objects are left after %v", len(s.objects), err)
		}
	})
}

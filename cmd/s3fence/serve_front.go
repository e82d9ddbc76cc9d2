package main

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

// A front answers on serve's port: health, readiness and metrics at once, and S3 requests once
// it is opened. A listing must not be answered while a former owner's writes can still land.
type front struct {
	metrics *metrics
	ready   atomic.Bool // writes are accepted
	opened  chan struct{}
	s3      http.Handler
}

func (f *front) open(s3 http.Handler, ready bool) {
	f.s3 = s3
	f.ready.Store(ready)
	close(f.opened)
}

// handler returns the handler of the port. No bucket can have the name "-".
func (f *front) handler(checkOrigin func(*http.Request) error) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /-/healthy", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "healthy\n") })
	mux.HandleFunc("GET /-/ready", func(w http.ResponseWriter, _ *http.Request) {
		if !f.ready.Load() {
			http.Error(w, "not ready: writes are refused", http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ready\n")
	})
	mux.Handle("GET /-/metrics", f.metrics.handler())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/-/") && checkOrigin(r) == nil {
			mux.ServeHTTP(w, r)
			return
		}
		select {
		case <-f.opened:
			f.s3.ServeHTTP(w, r)
		case <-r.Context().Done():
			panic(http.ErrAbortHandler) // an empty 200 would look like success
		}
	})
}

package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/pool"
	"github.com/s3fence/s3fence/localstack/servers"
)

// A throttled request narrows the window of the transfer that it belongs to, which would otherwise
// grow with every item.
func TestThrottlingSlowsATransfer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "<Error><Code>SlowDown</Code></Error>")
	}))
	defer server.Close()
	items := func(yield func(int, error) bool) {
		for i := 0; i < 100 && yield(i, nil); i++ {
		}
	}
	for name, open := range bothSDKs(&servers.Server{URL: server.URL, AccessKey: "access", SecretKey: "secret", Region: "us-east-1"}, nil) {
		s := open(t, "bucket")
		var running atomic.Int64
		for atOnce := range pool.Run(t.Context(), 0, items, func() bool { return true }, func(ctx context.Context, _, _ int) int64 {
			defer running.Add(-1)
			atOnce := running.Add(1)
			if _, err := s.Put(ctx, "k", guard.PutRequest{Condition: guard.IfAbsent()}); !errors.Is(err, guard.ErrThrottled) {
				t.Errorf("%s: %v", name, err)
			}
			return atOnce
		}) {
			if atOnce > pool.Start {
				t.Fatalf("%s: %d requests at once", name, atOnce)
			}
		}
	}
}

package s3store_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// An errgroup cancels its context with the error of another call, which says nothing about this request.
func TestCancelledDownloadOmitsTheCause(t *testing.T) {
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			store := serve(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("ETag", `"e1"`)
				w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
				w.Header().Set("Content-Length", "10")
				w.(http.Flusher).Flush()
				<-r.Context().Done()
			})
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			_, body, err := sdk.open(client{url: store.URL}, t).Get(ctx, "k", engine.ReadOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			cancel(engine.ErrNotFound)
			if _, err := io.ReadAll(body); !errors.Is(err, context.Canceled) || errors.Is(err, engine.ErrNotFound) {
				t.Error(err)
			}
		})
	}
}

package s3store

import (
	"context"
	"net/http/httptrace"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/linger"
)

// An adapter may look at its request again after the answer, when the caller has long reused it.
func TestLeftWriteKeepsItsOwnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket("bucket", nil)
		answer := make(chan struct{})
		// leaving returns a context, and a function that sends a request, ends the context, and awaits the answer.
		leaving := func() (context.Context, func(context.Context)) {
			ctx, cancel := context.WithCancel(t.Context())
			return ctx, func(ctx context.Context) {
				httptrace.ContextClientTrace(linger.Watch(ctx)).GotConn(httptrace.GotConnInfo{})
				cancel()
				<-answer
			}
		}

		put := engine.PutRequest{Headers: engine.Headers{Metadata: map[string]string{"k": "old"}}, Tags: map[string]string{"k": "old"}}
		ctx, sendPut := leaving()
		_, err := b.sendPut(ctx, "key", put, func(ctx context.Context, _ string, req engine.PutRequest, _ *payloadForm) (engine.PutResult, error) {
			sendPut(ctx)
			if req.Headers.Metadata["k"] != "old" || req.Tags["k"] != "old" {
				t.Errorf("the PUT has the metadata %v and the tags %v", req.Headers.Metadata, req.Tags)
			}
			return engine.PutResult{}, nil
		})
		if err == nil || err.Error() != "put s3://bucket/key: context canceled" {
			t.Errorf("the caller has left with the error %v", err)
		}

		complete := engine.CompleteRequest{Parts: []engine.Part{{ETag: "old"}}}
		ctx, sendCompletion := leaving()
		_, _ = b.sendComplete(ctx, engine.Upload{}, complete, func(ctx context.Context, _ engine.Upload, req engine.CompleteRequest, _ *payloadForm) (engine.PutResult, error) {
			sendCompletion(ctx)
			if req.Parts[0].ETag != "old" {
				t.Errorf("the completion has the parts %v", req.Parts)
			}
			return engine.PutResult{}, nil
		})

		put.Headers.Metadata["k"] = "new"
		put.Tags["k"] = "new"
		complete.Parts[0].ETag = "new"
		close(answer)
		b.Drain(t.Context())
	})
}

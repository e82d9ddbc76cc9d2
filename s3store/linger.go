package s3store

import (
	"context"
	"maps"
	"slices"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/linger"
)

// Every request that changes an object goes through this file, so that cancelling a fully
// sent request does not close its connection. See package linger.

// Drain waits up to three seconds for the responses to cancelled writes that are still in flight.
func (b bucket) Drain(ctx context.Context) { b.writes.Drain(ctx) }

// sendPut performs a PUT by calling send.
func (b bucket) sendPut(ctx context.Context, key string, req engine.PutRequest,
	send func(context.Context, string, engine.PutRequest, *payloadForm) (engine.PutResult, error),
) (engine.PutResult, error) {
	w := b.write(opPut, key, req.Condition.Limit())
	w.Body = req.Body
	req.Headers.Metadata = maps.Clone(req.Headers.Metadata)
	req.Tags = maps.Clone(req.Tags)
	return b.send(ctx, w, func(ctx context.Context, body engine.Body, form *payloadForm) (engine.PutResult, error) {
		req.Body = body
		form.object = &body
		return retryOnQuirk(b, func() (engine.PutResult, error) { return send(ctx, key, req, form) })
	})
}

// sendComplete completes an upload by calling send.
func (b bucket) sendComplete(ctx context.Context, up engine.Upload, req engine.CompleteRequest,
	send func(context.Context, engine.Upload, engine.CompleteRequest, *payloadForm) (engine.PutResult, error),
) (engine.PutResult, error) {
	w := b.write(opComplete, up.Key, req.Condition.Limit())
	w.Upload = up.ID
	req.Parts = slices.Clone(req.Parts)
	return b.send(ctx, w, func(ctx context.Context, _ engine.Body, form *payloadForm) (engine.PutResult, error) {
		return send(ctx, up, req, form)
	})
}

// sendLimitedDelete performs a time-limited DELETE by calling send.
func (b bucket) sendLimitedDelete(ctx context.Context, key string, req engine.DeleteRequest,
	send func(context.Context, string, engine.DeleteRequest, *payloadForm) (engine.PutResult, error),
) (engine.PutResult, error) {
	w := b.write(opDelete, key, req.Limit)
	return b.send(ctx, w, func(ctx context.Context, _ engine.Body, form *payloadForm) (engine.PutResult, error) {
		return send(ctx, key, req, form)
	})
}

// sendDelete performs a DELETE without a time limit by calling send.
func (b bucket) sendDelete(ctx context.Context, o op, key string, send func(context.Context) error) error {
	w := b.write(o, key, engine.Limit{})
	_, err := b.writes.Send(ctx, w, func(ctx context.Context, _ engine.Body) (engine.PutResult, error) {
		return engine.PutResult{}, send(ctx)
	})
	return err
}

// send performs a write that may have a time limit. A request that was left to finish in the background has
// returned no rejection, so it is not sent again.
func (b bucket) send(ctx context.Context, w linger.Write,
	send func(context.Context, engine.Body, *payloadForm) (engine.PutResult, error),
) (engine.PutResult, error) {
	sendIn := func(form *payloadForm) (engine.PutResult, error) {
		return b.writes.Send(ctx, w, func(ctx context.Context, body engine.Body) (engine.PutResult, error) { return send(ctx, body, form) })
	}
	if !w.Limited {
		return sendIn(new(payloadForm))
	}
	return withPayloadFallback(b, sendIn)
}

func (b bucket) write(o op, key string, l engine.Limit) linger.Write {
	return linger.Write{Name: o.verb + " " + b.URL(key), Limited: !l.IsZero()}
}

// sendAbort aborts an upload by calling send, but not while an abandoned request to
// complete that upload is still in flight.
func (b bucket) sendAbort(ctx context.Context, up engine.Upload, send func(context.Context, engine.Upload) error) error {
	return b.writes.Abort(ctx, opAbort.verb+" "+b.URL(up.Key), up.ID, func(ctx context.Context) error { return send(ctx, up) })
}

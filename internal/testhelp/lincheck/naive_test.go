package lincheck_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// naive is a straightforward implementation of docs/internals/protocol.md that passes every seed. Each
// field plants a mistake in it.
type naive struct {
	store   engine.Store
	backoff func(int) time.Duration

	failOn412     bool // a 412 means that somebody else won
	failOnUnknown bool // no answer means that it failed
	orEqual       bool // >= where > is right
	lostIsZero    bool // no record is number 0
}

// Put implements [lincheck.Writer].
func (n naive) Put(ctx context.Context, tok engine.Token, key string, body engine.Body, opts *engine.PutOptions) (engine.Result, error) {
	id := opts.WriteID
	if id.IsZero() {
		id, _ = engine.NewWriteID(rand.Reader)
	}
	mine := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: opts.Sequence, WriteID: id, State: engine.Live}
	res := engine.Result{Record: mine}
	content, _ := io.ReadAll(body.Reader())
	req := engine.PutRequest{Body: body, SSE: opts.SSE, Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: mine.String()}}}
	var lost bool // an answer was lost
	for try := range 5 {
		if try > 0 {
			time.Sleep(n.backoff(try))
		}
		obj, r, err := n.store.Get(ctx, key, engine.ReadOptions{})
		var held engine.Record
		switch {
		case errors.Is(err, engine.ErrNotFound):
			req.Condition, res.Outcome = engine.IfAbsent(), engine.Created
		case err != nil:
			continue
		default:
			there, _ := io.ReadAll(r)
			req.Condition, res.Outcome = engine.IfMatch(obj.ETag), engine.Replaced
			no := func(why engine.Reason) (engine.Result, error) {
				return res, &engine.Refusal{Reason: why, Held: &held, MayHaveApplied: lost && why == engine.ErrStale}
			}
			held, err = engine.ParseRecord(obj.Metadata[engine.RecordKey])
			order := mine.Fence().Compare(held.Fence())
			switch {
			case err != nil && !n.lostIsZero && lost:
				return res, &engine.Refusal{Reason: engine.ErrOutcomeUnknown}
			case err != nil && !n.lostIsZero:
				return res, &engine.Refusal{Reason: engine.ErrUnfenced}
			case held == mine && string(there) == string(content):
				res.Outcome = engine.AlreadyApplied
				return res, nil
			case order < 0:
				return no(engine.ErrStale)
			case order == 0 && !n.orEqual:
				return no(engine.ErrReplayed)
			}
		}
		// An unanswered request is resent once, unchanged: if the first did arrive, the
		// second's condition fails.
		for range 2 {
			_, err = n.store.Put(ctx, key, req)
			if err == nil {
				return res, nil
			}
			if errors.Is(err, engine.ErrPreconditionFailed) && n.failOn412 {
				return res, errors.New("somebody else was faster")
			}
			if errors.Is(err, engine.ErrPreconditionFailed) || errors.Is(err, engine.ErrNotFound) ||
				errors.Is(err, engine.ErrConflict) || errors.Is(err, engine.ErrNotSent) {
				break // nothing changed: look again
			}
			if n.failOnUnknown {
				return res, err
			}
			lost = true
		}
	}
	if lost {
		return res, &engine.Refusal{Reason: engine.ErrOutcomeUnknown}
	}
	return res, errors.New("gave up, with nothing sent")
}

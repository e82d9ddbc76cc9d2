package gateway

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// invocation is the header that SDKs use to identify retries of the same call.
const invocation = "Amz-Sdk-Invocation-Id"

const (
	// maxWrites is how many writes are remembered, to recognise retries.
	maxWrites = 16384
	// writesAge is how long they are remembered: longer than an SDK retries a request.
	writesAge = 15 * time.Minute
)

// writes remembers the sequence and the write id of each call that a program makes.
type writes struct {
	mu    sync.Mutex
	known map[string]*calledWrite
	// order lists the writes in the order they were first seen.
	order []*calledWrite
}

// A calledWrite is a write that a program requested. Its mutex is held during the write,
// because a retry may arrive while the first request is still running.
type calledWrite struct {
	name     string
	first    time.Time
	mu       sync.Mutex
	sequence int64
	id       guard.WriteID
}

// of returns the write for a call, or a new one if the client does not identify the call.
func (ws *writes) of(q *request, key string) *calledWrite {
	call := q.Header.Get(invocation)
	if call == "" {
		return &calledWrite{}
	}
	sum := sha256.Sum256([]byte(strings.Join([]string{q.signed.Access, call, q.Method, q.bucket, key, q.query.Get("uploadId")}, "\x00")))
	name := string(sum[:16])
	ws.mu.Lock()
	defer ws.mu.Unlock()
	now := time.Now()
	for len(ws.order) > 0 && (len(ws.order) >= maxWrites || now.Sub(ws.order[0].first) > writesAge) {
		delete(ws.known, ws.order[0].name)
		ws.order = ws.order[1:]
	}
	if w := ws.known[name]; w != nil {
		return w
	}
	if ws.known == nil {
		ws.known = make(map[string]*calledWrite)
	}
	w := &calledWrite{name: name, first: now}
	ws.known[name] = w
	ws.order = append(ws.order, w)
	return w
}

// begin registers a write and returns a context that is cancelled when the Gateway stops.
// Every write runs between begin and end.
func (g *Gateway) begin(ctx context.Context) (_ context.Context, end func(), err error) {
	g.closing.RLock()
	defer g.closing.RUnlock()
	if g.stopped.Err() != nil {
		return nil, nil, g.stopError()
	}
	g.running.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	unlink := context.AfterFunc(g.stopped, func() { cancel(g.stopError()) })
	return ctx, func() { unlink(); cancel(nil); g.running.Done() }, nil
}

func (g *Gateway) stopError() error {
	return fmt.Errorf("%w: %w", ErrStopped, context.Cause(g.stopped))
}

// A writeFunc performs one write attempt with the given token, sequence and write id.
type writeFunc func(ctx context.Context, tok guard.Token, sequence int64, id guard.WriteID, wait func(guard.Waiting)) (guard.Result, error)

// write performs a guarded write to key for the request.
func (g *Gateway) write(ctx context.Context, q *request, key string, do writeFunc) (guard.Result, error) {
	s, err := g.scope(q.bucket, key)
	if err != nil {
		return guard.Result{}, err
	}
	ctx, end, err := g.begin(ctx)
	if err != nil {
		return guard.Result{}, err
	}
	defer end()
	call := g.writes.of(q, key)
	call.mu.Lock()
	defer call.mu.Unlock()
	var wait func(guard.Waiting)
	var res guard.Result
	for {
		err = s.Session.Do(ctx, key, func(tok guard.Token, sequence int64) (err error) {
			if call.sequence == 0 {
				if call.id, err = g.o.Buckets[q.bucket].Guard.NewWriteID(); err != nil {
					return err
				}
				call.sequence = sequence
			}
			res, err = do(ctx, tok, call.sequence, call.id, wait)
			return err
		})
		var why *guard.Refusal
		if wait == nil && errors.As(err, &why) && why.Reason == guard.ErrRepeatableETag && !why.PossibleFrom.IsZero() && time.Until(why.PossibleFrom) < g.o.MaxWait {
			wait = func(guard.Waiting) {}
			continue
		}
		break
	}
	if err = g.withStopError(ctx, err); err == nil {
		err = g.checkFolders(ctx, q.bucket, res)
	}
	var r *guard.Refusal
	superseded := errors.As(err, &r) && r.Reason == guard.ErrStale && r.Claim != nil
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.superseded = q.superseded || superseded; err == nil {
		q.outcome = res.Outcome
	}
	return res, err
}

package gateway

// This file lets concurrent PUTs of one folder marker share a write. Arrow writes the marker of every parent of
// every partition, from many threads, and the Session would apply those writes one after another.
//
// A request joins a write only before the Guard sends the write's first PUT. So the write is applied, under a
// permit, after each of its requests has arrived and before any of them gets a response. The result is that of
// applying the identical requests consecutively at that moment, whatever else writes or deletes the key.

import (
	"context"
	"io"
	"sync"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
)

// markers is the state of the writes of folder markers. The zero value is ready for concurrent use.
type markers struct {
	// written holds the markers that were written here, and so probably exist.
	written memo[struct{}]

	mu sync.Mutex
	// open holds the batches that a request may still join, by name.
	open map[string]*batch
}

// A batch is the requests that share one write. The first request, its leader, performs the write.
type batch struct {
	name string
	done chan struct{}
	// result is set before done is closed, if the write has succeeded.
	result *engine.Result
}

// join returns the open batch with this name. If there was none, the caller leads a new one.
func (m *markers) join(name string) (b *batch, leads bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if b = m.open[name]; b != nil {
		return b, false
	}
	if m.open == nil {
		m.open = make(map[string]*batch)
	}
	b = &batch{name: name, done: make(chan struct{})}
	m.open[name] = b
	return b, true
}

// seal keeps further requests from joining b. It is idempotent.
func (m *markers) seal(b *batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open[b.name] == b {
		delete(m.open, b.name)
	}
}

// mayShare reports whether a PUT of size bytes may share its write. A retry may not, because its result can come from
// an earlier attempt, which was applied before the other requests arrived.
func (req *request) mayShare(size int64) bool {
	return engine.IsFolderMarker(req.key, size) && req.precondition() == precondition{} && req.number() <= 1
}

// putMarker writes a folder marker for a request that has passed all of its checks.
func (g *Gateway) putMarker(req *request, w write, o engine.PutOptions) (engine.Result, error) {
	ctx := req.Context()
	name := digest(req.bucket, req.key, o)
	for {
		b, leads := g.markers.join(name)
		if leads {
			return g.lead(b, req, w, o)
		}
		select {
		case <-b.done:
		case <-ctx.Done():
			return engine.Result{}, rules.ExplainLoss(ctx, ctx.Err())
		}
		if b.result != nil {
			return g.follow(req, w, *b.result)
		}
		// The leader's error may be its own, such as a cancellation, and nothing was sent for this request.
	}
}

// lead performs the write of a batch.
func (g *Gateway) lead(b *batch, req *request, w write, o engine.PutOptions) (engine.Result, error) {
	defer close(b.done)
	defer g.markers.seal(b)
	marker := digest(req.bucket, req.key)
	w.do = func(ctx context.Context, a attempt) (engine.Result, error) {
		// A marker that is written repeatedly says nothing about whether other keys are new.
		_, repeated := g.markers.written.get(marker)
		o.ExpectAbsent = !repeated && g.created.Load()
		// The Guard reads a stream after its HEAD, and can't send the PUT before the stream has ended.
		empty := emptyStream(func() { g.markers.seal(b) })
		res, err := req.backend.Guard.PutStream(ctx, a.tok, req.key, empty, a.putOptions(o))
		if !repeated {
			g.created.Store(res.Outcome == guard.Created)
		}
		if err == nil {
			g.markers.written.put(marker, struct{}{})
		}
		return res, err
	}
	res, err := g.write(req, w)
	if err == nil {
		b.result = &res
	}
	return res, err
}

// An emptyStream calls its function before it reports its end.
type emptyStream func()

// Read implements io.Reader.
func (s emptyStream) Read([]byte) (int, error) {
	s()
	return 0, io.EOF
}

// follow returns the result of the leader's write as that of another request in its batch.
func (g *Gateway) follow(req *request, w write, res engine.Result) (engine.Result, error) {
	res.Outcome = engine.AlreadyApplied
	if req.number() == 1 { // the response may be lost, and a retry must then find that its call was applied
		_, err := g.calls.Write(req.Context(), req.backend.Guard, &calls.Request{
			Key: w.key, Name: req.callName(w), Number: 1, Content: w.content,
			InTurn: func(ctx context.Context, write func(context.Context, int64) error) error {
				return write(ctx, res.Record.Sequence)
			},
			Do: func(context.Context, int64, guard.WriteID) (engine.Result, error) { return res, nil },
		})
		if err != nil {
			return engine.Result{}, err
		}
	}
	req.note(func(e *Event) {
		e.Outcome = res.Outcome
		e.ETag = res.ETag
	})
	return res, nil
}

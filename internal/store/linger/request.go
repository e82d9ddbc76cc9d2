package linger

import (
	"cmp"
	"context"
	"io"
	"net/http/httptrace"
	"sync"
	"time"
)

// A request is one call of [Set.Send]. It serves as both the context and the body that the SDK gets, so it can
// track the SDK's progress. As a context it has the caller's values, and ends when the request is cancelled.
type request struct {
	context.Context
	caller  context.Context
	upload  string
	size    int64
	sha256  []byte
	limited bool
	begun   time.Time

	cut       chan struct{} // closed when err is set
	answered  chan struct{} // closed when the SDK has returned
	cleanedUp chan struct{} // closed after any deferred abort and clean-up

	mu        sync.Mutex
	body      io.ReaderAt // nil once the caller has returned early
	connected bool
	unread    bool
	disowned  bool // the process is ending
	err       error
	expiry    *time.Timer // set when the caller returns early
	graceEnd  time.Time

	// These no longer change once answered is closed.
	succeeded bool
	abort     func() // runs if the request fails
	cleanUp   func() // runs after any outcome, and after abort
}

func newRequest(ctx context.Context, w Write) *request {
	return &request{
		Context: context.WithoutCancel(ctx), caller: ctx, upload: w.Upload, limited: w.Limited, begun: time.Now(),
		body: w.Body.Reader(), size: w.Body.Size(), sha256: w.Body.SHA256(), unread: w.Body.Size() > 0,
		cut: make(chan struct{}), answered: make(chan struct{}), cleanedUp: make(chan struct{}),
	}
}

// requestKey is the key under which a request, as a context, holds itself.
type requestKey struct{}

// Value implements context.Context.
func (r *request) Value(key any) any {
	if key == (requestKey{}) {
		return r
	}
	return r.Context.Value(key)
}

// Done implements context.Context.
func (r *request) Done() <-chan struct{} { return r.cut }

// Err implements context.Context. A cancelled request has the error of its caller's context.
func (r *request) Err() error { return r.update(func() {}) }

// update calls change under the lock, and returns the request's error. If the caller's context has ended or
// the process is exiting, it cancels a request that is unsent before or after the change. So no request
// becomes sent after its caller's context has ended.
func (r *request) update(change func()) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	wasSent := r.sent()
	change()
	unwanted := r.disowned || r.caller.Err() != nil
	if unwanted && (!wasSent || !r.sent()) {
		r.end()
	}
	return r.err
}

// sent reports whether the transport has the last byte. The caller holds mu.
func (r *request) sent() bool { return r.connected && !r.unread }

// end ends the request's context. The caller holds mu.
func (r *request) end() {
	if r.err == nil {
		r.err = cmp.Or(r.caller.Err(), context.Canceled)
		close(r.cut)
	}
}

// giveUp cancels the request, even if it was sent.
func (r *request) giveUp() { _ = r.update(r.end) }

// disown cancels the request unless it was sent, as if its caller's context had ended. Clean-up
// requests are exempt.
func (r *request) disown() {
	if r.Value(followUpKey{}) == nil {
		_ = r.update(func() { r.disowned = true })
	}
}

// Watch returns the context for the HTTP request of a [Set.Send]. Other contexts are returned unchanged. If
// the transport does not call the context's httptrace hooks, the request never counts as sent.
func Watch(ctx context.Context) context.Context {
	r, ok := ctx.Value(requestKey{}).(*request)
	if !ok {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { _ = r.update(func() { r.connected = false }) },
		GotConn: func(httptrace.GotConnInfo) { _ = r.update(func() { r.connected = true }) },
	})
}

// SHA256 implements engine.Hashed.
func (r *request) SHA256() []byte { return r.sha256 }

// maxLastRead limits the size of the read that includes the body's last byte. HTTP/2 would take half a
// megabyte in one read, so on a slow link the request would count as sent far too early.
const maxLastRead = 32 << 10

// ReadAt reads the body. It is called only by the Read of an io.SectionReader, so it may read less than
// it was asked for.
func (r *request) ReadAt(p []byte, off int64) (int, error) {
	var body io.ReaderAt
	err := r.update(func() {
		r.unread = true
		body = r.body
		if r.connected && len(p) > maxLastRead && off+int64(len(p)) == r.size {
			p = p[:len(p)-1]
		}
	})
	if err != nil {
		return 0, err
	}
	n, readErr := body.ReadAt(p, off)
	if err := r.update(func() { r.unread = off+int64(n) < r.size }); err != nil {
		return 0, err
	}
	return n, readErr
}

// leave is called when the caller's context has ended. It reports whether the request continues in the
// background. Otherwise the request has finished or has been cancelled.
func (r *request) leave() (left bool) {
	_ = r.update(func() {
		remaining := lifetime
		if r.limited {
			remaining -= time.Since(r.begun)
		}
		left = r.err == nil && r.sent() && remaining > 0
		if !left {
			r.end()
			return
		}
		r.body = nil
		r.expiry = time.AfterFunc(remaining, r.giveUp)
	})
	r.beginGrace()
	return left
}

func (r *request) isLeft() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.expiry != nil
}

// beginGrace starts the grace period of a sent request, unless it has already started, and returns its end.
func (r *request) beginGrace() (end time.Time, sent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sent() && r.graceEnd.IsZero() {
		r.graceEnd = time.Now().Add(grace)
	}
	return r.graceEnd, r.sent()
}

// followWith reports whether the request is in the background and has no response yet. If so, it calls set,
// which may set the request's abort or cleanUp.
func (r *request) followWith(set func(*request)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.expiry == nil || isClosed(r.answered) {
		return false
	}
	set(r)
	return true
}

// finish is called when the SDK has returned.
func (r *request) finish() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.expiry != nil {
		r.expiry.Stop()
	}
	r.end()
	close(r.answered)
}

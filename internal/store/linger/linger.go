// Package linger keeps a program from disconnecting in the middle of a write. A MinIO server with several
// drives may damage an object if the client disconnects while the object is being replaced.
//
// A request is in one of these states:
//
//   - unsent: it has no connection yet, or part of its body is unread. It is cancelled if its caller's
//     context ends.
//   - sent: the transport has its last byte. If the caller's context ends now, the caller returns
//     immediately, and the request is left to finish in the background.
//   - left: it continues in the background, without access to its body, until it gets a response or times
//     out. If it asks for another connection or reads its body again, it becomes unsent, and is cancelled.
//   - over: it got a response, or was cancelled.
//
// A program waits for its sent and left requests before it exits: see [Set.Drain] and [Exit].
package linger

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

const (
	// grace is the total time for which a program waits for a request. It counts from when the caller returns
	// or the first wait begins.
	grace = 3 * time.Second
	// followUpTimeout limits an abort or a clean-up that was deferred until a multipart upload's completion ended.
	followUpTimeout = 10 * time.Second
)

// lifetime is how long a request may continue in the background.
var lifetime = rules.StandardBounds().SendTimeout()

// A Write describes a request that changes an object.
type Write struct {
	// Name is the prefix of the error that the caller gets if it returns before the response.
	Name string
	// Body is the body of a PUT.
	Body engine.Body
	// Upload is the id of the upload that the request completes, if any.
	Upload string
	// Limited says that the request has a time limit. Its lifetime then counts from its start, since the
	// next owner's wait relies on that.
	Limited bool
}

// A Set holds the requests of one store that are not over. The zero value is empty. It is safe for
// concurrent use.
type Set struct {
	mu       sync.Mutex
	requests map[*request]struct{}
	closed   bool
}

// process holds the requests of all stores.
var process Set

// Send calls send, which must make the request with the context and body that it is given, and pass that
// context to [Watch]. Send returns promptly when ctx ends, and never reads w.Body afterwards. Because send
// may still be running then, it must not use anything else that the caller may change.
func (s *Set) Send(ctx context.Context, w Write, send func(context.Context, engine.Body) (engine.PutResult, error)) (engine.PutResult, error) {
	r := newRequest(ctx, w)
	body := engine.ReaderAt(r, w.Body.Size())
	s.add(r)
	process.add(r)
	var res engine.PutResult
	var err error
	go func() {
		defer close(r.cleanedUp)
		defer process.remove(r)
		defer s.remove(r)
		growStack(0)
		res, err = send(r, body)
		r.succeeded = err == nil
		r.finish()
		if r.abort != nil && err != nil {
			r.abort()
		}
		if r.cleanUp != nil {
			r.cleanUp()
		}
	}()
	select {
	case <-r.answered:
	case <-ctx.Done():
		if r.leave() {
			return engine.PutResult{}, fmt.Errorf("%s: %w", w.Name, ctx.Err())
		}
		<-r.answered
	}
	return res, err
}

// growStack gives a new goroutine the stack that an SDK needs, while there are no frames to move.
// Growing it in the middle of a request takes a sixth of a small write's CPU time.
//
//go:noinline
func growStack(i int) byte {
	var frame [32 << 10]byte
	frame[i] = 1
	return frame[len(frame)-1-i]
}

// PutOffAbort reports whether a request to complete the upload is running in the background. If so, abort is
// called when that request ends, unless it succeeds. An earlier abort would remove the parts while the store
// is assembling them.
func (s *Set) PutOffAbort(ctx context.Context, upload string, abort func(context.Context) error) bool {
	later := followUp(ctx, func(ctx context.Context) {
		_ = abort(ctx) // the audit and the bucket's lifecycle rule find leftover uploads
	})
	return s.follow(upload, func(r *request) { r.abort = later })
}

// Abort calls abort, and returns its error. If completions of the upload are running in the background, it
// first waits up to three seconds for their responses, and returns [engine.ErrNoUpload] if one succeeds. If a
// response is still outstanding, the abort is deferred, and the error wraps a [engine.AbortPutOff]. name is
// the prefix of Abort's own errors.
func (s *Set) Abort(ctx context.Context, name, upload string, abort func(context.Context) error) error {
	completed := s.awaitCompletions(ctx, upload)
	// A program that retried its completion may have several in the background, and the abort must
	// follow the last one.
	var later func(context.Context) error
	later = func(ctx context.Context) error {
		if s.PutOffAbort(ctx, upload, later) {
			return nil
		}
		return abort(ctx)
	}
	switch {
	case completed:
		return fmt.Errorf("%s: %w: it was completed", name, engine.ErrNoUpload)
	case !s.PutOffAbort(ctx, upload, later):
		return abort(ctx)
	}
	then := func(cleanUp func(context.Context)) bool {
		return s.follow(upload, func(r *request) { r.cleanUp = followUp(ctx, cleanUp) })
	}
	err := fmt.Errorf("%s: %w: %w", name, engine.ErrConflict, &engine.AbortPutOff{Then: then})
	if ctx.Err() != nil {
		return fmt.Errorf("%w (%w)", err, ctx.Err())
	}
	return err
}

// awaitCompletions waits up to three seconds in total for an upload's background completions. It reports
// whether one has succeeded.
func (s *Set) awaitCompletions(ctx context.Context, upload string) bool {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	for _, r := range s.all() {
		if r.upload != upload || !r.isLeft() {
			continue
		}
		select {
		case <-r.answered:
			if r.succeeded {
				return true
			}
		case <-ctx.Done():
		}
	}
	return false
}

// follow calls set for each background completion of the upload that has no response yet. It reports whether
// there was one.
func (s *Set) follow(upload string, set func(*request)) (found bool) {
	for _, r := range s.all() {
		if r.upload == upload && r.followWith(set) {
			found = true
		}
	}
	return found
}

// followUpKey marks the context of requests that clean up after a completion. [Exit] still lets them be sent.
type followUpKey struct{}

// followUp returns a function that calls do with the values of ctx, but with its own timeout.
func followUp(ctx context.Context, do func(context.Context)) func() {
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), followUpTimeout)
		defer cancel()
		do(context.WithValue(ctx, followUpKey{}, true))
	}
}

// Drain waits for the responses to the sent requests, and then for their deferred aborts and clean-ups. However
// often it is called, it waits at most three seconds in total for each response. ctx ends the wait early.
func (s *Set) Drain(ctx context.Context) {
	deadlines := make(map[*request]time.Time)
	for _, r := range s.all() {
		if deadline, sent := r.beginGrace(); sent {
			deadlines[r] = deadline
		}
	}
	for r, deadline := range deadlines {
		select {
		case <-r.answered:
		case <-time.After(time.Until(deadline)):
		case <-ctx.Done():
		}
	}
	for r := range deadlines {
		if isClosed(r.answered) {
			select {
			case <-r.cleanedUp:
			case <-ctx.Done():
			}
		}
	}
}

// Exit prepares for the end of the process, which closes all connections. It stops further writes from being
// sent, waits as [Set.Drain] does for the requests of all stores, and runs the deferred aborts and clean-ups.
func Exit() { process.close() }

func (s *Set) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, r := range s.all() {
		r.disown()
	}
	s.Drain(context.Background())
	unanswered := s.all()
	for _, r := range unanswered {
		r.giveUp()
	}
	for _, r := range unanswered {
		if r.isLeft() {
			<-r.cleanedUp
		}
	}
}

func (s *Set) add(r *request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		r.disown()
	}
	if s.requests == nil {
		s.requests = make(map[*request]struct{})
	}
	s.requests[r] = struct{}{}
}

func (s *Set) remove(r *request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.requests, r)
}

func (s *Set) all() []*request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.requests))
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

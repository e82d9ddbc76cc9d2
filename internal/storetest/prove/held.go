package prove

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
)

// held wraps a store. It can hold the next committing request until others have written, as if the
// process were paused, or drop its response.
type held struct {
	engine.Store
	mu sync.Mutex
	// before is called once, before the next PUT or completion is sent: the writer is paused.
	before func()
	// lose drops the next response, once.
	lose bool
	// keep saves a copy of the next PUT, as a network might. deliverCopy sends it to the store.
	keep        bool
	deliverCopy func() error
}

var errLost = errors.New("the response was lost")

// Profile implements engine.Store. Without [Target.Profile], an untested store can be tried.
func (*held) Profile(engine.Store, string, *slog.Logger) engine.ProfileSource { return nil }

// Outlasts implements engine.Store. A scenario's lost responses are not an outage.
func (*held) Outlasts(context.Context, error) bool { return false }

func (h *held) pause() {
	h.mu.Lock()
	before := h.before
	h.before = nil
	h.mu.Unlock()
	if before != nil {
		before()
	}
}

func (h *held) answer(res engine.PutResult, err error) (engine.PutResult, error) {
	h.mu.Lock()
	lose := h.lose && err == nil
	if lose {
		h.lose = false
	}
	h.mu.Unlock()
	if lose {
		return engine.PutResult{}, errLost
	}
	return res, err
}

// Put implements engine.Store.
func (h *held) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	h.pause()
	if err := h.copied(ctx, key, req); err != nil {
		return engine.PutResult{}, err
	}
	return h.answer(h.Store.Put(ctx, key, req))
}

// CompleteUpload implements engine.Store.
func (h *held) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	h.pause()
	return h.answer(h.Store.CompleteUpload(ctx, up, req))
}

// copied saves a copy of a request if keep is set. It copies the body too, which is valid only
// until the writer returns.
func (h *held) copied(ctx context.Context, key string, req engine.PutRequest) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.keep {
		return nil
	}
	b, err := io.ReadAll(req.Body.Reader())
	if err != nil {
		return err
	}
	req.Body = engine.Bytes(b)
	h.keep = false
	h.deliverCopy = func() error {
		_, err := h.Store.Put(context.WithoutCancel(ctx), key, req) // ctx ends with the original request
		return err
	}
	return nil
}

// loseNext drops the next response.
func (h *held) loseNext() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lose = true
}

// keepNext keeps a copy of the next PUT, and returns a function that delivers it a second time.
func (h *held) keepNext() (deliver func() error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keep = true
	return func() error {
		h.mu.Lock()
		deliverCopy := h.deliverCopy
		h.mu.Unlock()
		if deliverCopy == nil {
			return errors.New("nothing was sent that could be delivered twice")
		}
		return deliverCopy()
	}
}

// whenPaused runs do while the next writer is paused right before its request is sent: it has
// already observed the object and decided to write.
func (h *held) whenPaused(do func() error) (done func() error) {
	var err error
	ran := false
	h.mu.Lock()
	h.before = func() {
		ran = true
		err = do()
	}
	h.mu.Unlock()
	return func() error {
		if !ran {
			return errors.New("the writer sent nothing that could have been paused")
		}
		return err
	}
}

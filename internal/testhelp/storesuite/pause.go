package storesuite

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Paused is a Store whose first Put, or CompleteUpload if that comes first, blocks. It
// simulates a writer that observed the object, decided, and was then held up, for example by a
// long pause of its process.
type Paused struct {
	engine.Store
	first   atomic.Bool
	reached chan struct{}
	release chan struct{}
	once    sync.Once
}

// Pause returns s with its first Put or CompleteUpload paused until Release.
// Later ones, and every other method, pass straight through.
func Pause(s engine.Store) *Paused {
	return &Paused{Store: s, reached: make(chan struct{}), release: make(chan struct{})}
}

// Reached is closed when the first write has begun to wait.
func (p *Paused) Reached() <-chan struct{} { return p.reached }

// Release lets the first write continue, or pass straight through if it has not arrived yet. It
// may be called more than once.
func (p *Paused) Release() { p.once.Do(func() { close(p.release) }) }

// Put implements [engine.Store]. If the context ends during the wait, it returns
// [engine.ErrNotSent].
func (p *Paused) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := p.wait(ctx); err != nil {
		return engine.PutResult{}, err
	}
	return p.Store.Put(ctx, key, req)
}

// CompleteUpload implements [engine.Store]. If the context ends during the wait, it returns
// [engine.ErrNotSent].
func (p *Paused) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	if err := p.wait(ctx); err != nil {
		return engine.PutResult{}, err
	}
	return p.Store.CompleteUpload(ctx, up, req)
}

// wait blocks the first write.
func (p *Paused) wait(ctx context.Context) error {
	if !p.first.CompareAndSwap(false, true) {
		return nil
	}
	close(p.reached)
	select {
	case <-p.release:
		return nil
	case <-ctx.Done():
		return errors.Join(engine.ErrNotSent, ctx.Err())
	}
}

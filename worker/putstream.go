package worker

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard"
)

// PutStream is like [Job.Put], but for a body of unknown length (see [guard.Guard.PutStream]). The
// content cannot be compared with that of another delivery, so a redelivery has the outcome [Kept].
// This delivery's own write also reports Kept if its response was lost.
//
// Unless it fails or is a dry run, PutStream reads r to the end, even if it leaves the key unchanged. A
// goroutine that writes to a pipe can therefore finish, and a hash of the data that was read is
// complete.
func (j *Job) PutStream(ctx context.Context, key string, r io.Reader, opts *guard.PutOptions) (guard.Result, error) {
	body := &onceReader{r: r}
	o := orZero(opts)
	if guard.IsFolderMarker(key, 0) && !o.DryRun {
		switch err := body.peek(ctx); {
		case err == io.EOF:
			exemptMarker(&o, key, 0)
		case err != nil:
			url := j.w.g.Store().URL(key)
			return guard.Result{Key: key, URL: url}, fmt.Errorf("read the body for %s: %w", url, err)
		}
	}
	res, err := j.attempt(ctx, key, &o, func(tok guard.Token, o guard.PutOptions) (guard.Result, error) {
		if body.begun.Load() { // by the attempt with the event's token: see writeInOrder
			url := j.w.g.Store().URL(key)
			return guard.Result{Key: key, URL: url}, j.overtake(url)
		}
		return j.w.namingCures(ctx, j.stampCure(), o, func(o *guard.PutOptions) (guard.Result, error) {
			return j.w.g.PutStream(ctx, tok, key, body, o)
		})
	})
	if err != nil {
		return res, err
	}
	if res.Outcome == guard.AlreadyApplied {
		res.Outcome = Kept
	}
	if !o.DryRun && !body.ended.Load() {
		if err := body.drain(ctx); err != nil {
			return res, fmt.Errorf("read the body for %s: %w", res.URL, err)
		}
	}
	j.note(ctx, key, o, res)
	return res, nil
}

// A onceReader is a body that can be read only once.
type onceReader struct {
	r            io.Reader
	begun, ended atomic.Bool

	// mu orders the reads, since a refused upload may leave one in progress. err is the first error of r.
	mu  sync.Mutex
	err error
}

// Read implements [io.Reader].
func (b *onceReader) Read(p []byte) (n int, _ error) {
	b.begun.Store(true)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil {
		n, b.err = b.r.Read(p)
		b.ended.Store(b.err == io.EOF)
	}
	return n, b.err
}

// Size passes the body's length on to the Guard. It is -1 if that is unknown.
func (b *onceReader) Size() int64 {
	if sized, ok := b.r.(interface{ Size() int64 }); ok {
		return sized.Size()
	}
	return -1
}

// peek waits for the first byte without consuming it, and returns [io.EOF] if the body is empty. When ctx ends,
// it abandons the read in progress.
func (b *onceReader) peek(ctx context.Context) error {
	buffered := bufio.NewReader(b.r)
	b.r = buffered
	done := make(chan error, 1)
	go func() {
		_, err := buffered.Peek(1)
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// drain discards the rest of the body. When ctx ends, it abandons the read in progress.
func (b *onceReader) drain(ctx context.Context) error {
	done := make(chan error, 1)
	go func() {
		buffer := make([]byte, 32<<10)
		for ctx.Err() == nil {
			if _, err := b.Read(buffer); err != nil {
				done <- err
				return
			}
		}
	}()
	select {
	case err := <-done:
		if err == io.EOF {
			return nil
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

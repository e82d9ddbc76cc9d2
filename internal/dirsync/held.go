package dirsync

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// A heldFile can't be written yet, because its object recently had identical content ([engine.Waiting]).
// It is written after all others, so that they need not wait.
type heldFile struct {
	Entry
	done       // of the first attempt
	read int64 // bytes already reported to Progress
}

// holds reports whether a file that ended with d is to be written later.
func (u *uploader) holds(d done) bool {
	var r *engine.Refusal
	return u.wait != nil && errors.As(d.err, &r) && r.Reason == engine.ErrRepeatableETag && !r.PossibleFrom.IsZero()
}

// hold keeps a file for [uploader.writeHeld].
func (u *uploader) hold(f heldFile) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.held = append(u.held, f)
}

// writeHeld writes the files that were held, and waits for each as long as it takes. Call it when all
// other files are done. It reports whether yield wants more. If ctx ends, it also yields the files that
// had not started.
func (u *uploader) writeHeld(ctx context.Context, yield func(Result, error) bool) bool {
	held := u.held
	u.held = nil
	u.o.Put.Wait = u.wait
	u.wait = nil
	items := pool.Items(slices.Values(held))
	ended := make(map[int]bool, len(held))
	for d, err := range pool.RunSized(ctx, u.o.Concurrency, items, heldFile.size, u.more, func(ctx context.Context, _ int, f heldFile) done {
		return u.uploadFile(ctx, f.Nth, f.Entry, f.read)
	}) {
		if err != nil { // ctx's error
			break
		}
		ended[d.Nth] = true
		if !yield(d.Result, d.err) {
			return false
		}
	}
	if ctx.Err() == nil {
		return true
	}
	for _, f := range held {
		var r *engine.Refusal
		if ended[f.Nth] || !errors.As(f.err, &r) {
			continue
		}
		if !yield(f.Result, fmt.Errorf("put %s: %w", f.URL, &engine.WaitError{PossibleFrom: r.PossibleFrom, Err: ctx.Err()})) {
			return false
		}
	}
	return true
}

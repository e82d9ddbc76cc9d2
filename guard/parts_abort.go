package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Abort ends the write: what was sent is discarded. A write that was completed is left alone.
//
// If a [Parts.Complete] of this Guard has stopped waiting for a response, or is still working on a
// staged write, Abort waits three seconds for the outcome. Its error is [ErrNoUpload] if the write may
// have been applied, and [ErrConflict] if it may still be.
func (p *Parts) Abort(ctx context.Context) error {
	at := p.partsState.Staged
	copies := p.g.stagedCopies.from(at) // a copy may be applied during the next requests
	err := p.retry(ctx, func(ctx context.Context) error { return p.g.store.AbortUpload(ctx, p.StoreUpload()) })
	if !p.Staged() || p.g.unstageLater(p.StoreUpload(), err) {
		return p.naming("abort an upload of", err)
	}
	if derr := p.unstage(ctx); derr == nil && errors.Is(err, ErrNoUpload) {
		err = nil // it had been assembled and is now deleted
	}
	copies = append(copies, p.g.stagedCopies.from(at)...) // a later copy finds nothing to copy
	if cerr := p.awaitCopies(ctx, copies); cerr != nil {
		err = cerr
	}
	return p.naming("abort an upload of", err)
}

// copyPoll is the pause between an abort's checks for the outcome of a copy.
const copyPoll = 250 * time.Millisecond

// awaitCopies returns nil if all these copies to the write's key have failed, or do so within cancelGrace.
func (p *Parts) awaitCopies(ctx context.Context, copies []*stagedCopy) error {
	begun := time.Now()
	for {
		copies = slices.DeleteFunc(copies, func(c *stagedCopy) bool { return c.failed.Load() })
		if len(copies) == 0 {
			return nil
		}
		info, err := p.g.Stat(ctx, p.key)
		switch {
		case err != nil && !errors.Is(err, ErrNotFound):
			return err
		case slices.ContainsFunc(copies, func(c *stagedCopy) bool { return c.endedBy(info.Record) }):
			return fmt.Errorf("%w: it was completed, or a later write has taken its place", ErrNoUpload)
		case time.Since(begun) >= cancelGrace:
			return fmt.Errorf("%w: the upload's completion has no outcome yet, and may still be applied: look at the object later", ErrConflict)
		}
		if err := sleep(ctx, copyPoll); err != nil {
			return err
		}
	}
}

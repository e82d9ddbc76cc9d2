package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// Abort ends the write: what was sent is discarded. A write that was completed is left alone.
// If the parts were assembled into a staged object that can't be deleted, the error is [ErrNoUpload].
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
	err = p.discardStaged(ctx, err)
	copies = append(copies, p.g.stagedCopies.from(at)...) // a later copy finds nothing to copy
	if cerr := p.awaitCopies(ctx, copies); cerr != nil {
		err = cerr
	}
	return p.naming("abort an upload of", err)
}

// discardStaged deletes the staged object, if any, and returns the result of an abort to which the store
// has responded with abortErr. That response does not show whether the parts had been assembled.
func (p *Parts) discardStaged(ctx context.Context, abortErr error) error {
	deleteErr := p.unstage(ctx)
	if abortErr != nil && !errors.Is(abortErr, ErrNoUpload) {
		return abortErr
	}
	if deleteErr == nil {
		return nil
	}
	switch staged, err := p.statStaged(ctx); {
	case err != nil:
		return abortErr
	case staged == nil:
		return nil
	case p.seemsCopied(ctx, staged): // a role that can't delete leaves every staged object
		return abortErr
	}
	return fmt.Errorf("%w: its parts were assembled, and stay staged for the bucket's lifecycle rule: %v", ErrNoUpload, deleteErr)
}

// seemsCopied reports whether the object at the write's key looks like a copy of the staged one. Its write
// id is no help, since a completion may choose another.
func (p *Parts) seemsCopied(ctx context.Context, staged *Info) bool {
	info, err := p.g.Stat(ctx, p.key)
	return err == nil && p.sameToken(info.Record) && info.Record.Sequence >= p.record().Sequence && info.Size == staged.Size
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
		if err := pool.Sleep(ctx, copyPoll); err != nil {
			return err
		}
	}
}

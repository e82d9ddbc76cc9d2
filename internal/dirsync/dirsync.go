package dirsync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// DefaultConcurrency is the initial number of concurrent transfers if the options do not set one. For
// files smaller than 1 MiB, the number then grows to at most 256, as long as each takes less than two
// seconds. It is halved when a store from package s3store is throttled. A number in the options is
// limited to 4,096.
const DefaultConcurrency = pool.Start

// listAhead is how many listed objects may wait to be handled, so that the next page is fetched
// meanwhile.
const listAhead = 1000

// Outcomes besides those of writes, which are in package engine.
const (
	// Fetched means that the object was downloaded to the local file.
	Fetched engine.Outcome = "fetched"
	// NotFound means that the object was deleted after it was listed.
	NotFound engine.Outcome = "not-found"
	// Vanished means that the file or directory was removed before it could be read. See [ErrVanished].
	Vanished engine.Outcome = "vanished"
)

// Errors of a [Result], besides those of package engine.
var (
	// ErrUnreadable means that a file or directory of the source can't be read. The transfer continues
	// with the other files.
	ErrUnreadable = errors.New("the source can't be read")
	// ErrBadLink means that a symbolic link is broken or leads to a directory that contains it. The error
	// also matches ErrUnreadable. [Walk.NoFollow] skips all links.
	ErrBadLink = errors.New("can't follow the symbolic link")
	// ErrChanged means that a file or the source's directory changed while it was read. See [File.Put].
	ErrChanged = errors.New("changed while it was read")
)

// A Result is the result for one file of a tree, or one object.
type Result struct {
	// Name is the file's path below the root of the tree, with slashes.
	Name string
	// File is the path of the local file, for messages. For an [FS] it is the Name.
	File string
	// Key is the object's key. URL is its full URL, which is set only if a request was made.
	Key, URL string
	// Outcome is defined in this package or in package engine. It may be set together with an
	// error: then the object was written although something failed.
	Outcome engine.Outcome
	// Bytes is the size of the file.
	Bytes int64
	// Write is the result of the guarded write, or zero if there was none.
	Write engine.Result
	// Why is the reason for [Kept].
	Why error
	// Info describes an object that was read.
	Info engine.Info
	// Nth numbers the files in the order in which they were found, from 0. The results
	// come in the order of completion.
	Nth int
}

// ErrUnwritten is part of the error from [Settle] for a write that was interrupted before it changed its object. Its
// text is wrong for a command that has changed other objects.
var ErrUnwritten = errors.New("interrupted, nothing was written")

// Settle determines the outcome of a write that was interrupted by the end of ctx. If err is
// [engine.ErrOutcomeUnknown], it waits up to three seconds for the response to a request that is still
// in flight (see [engine.Store.Drain]), and observes the object once more, for at most five seconds. res
// must be the write's result; its outcome becomes [engine.AlreadyApplied] if the object holds this
// write, or is missing after a delete. The error of ctx becomes [ErrUnwritten]. Any other error, or any error while ctx
// has not ended, is returned unchanged.
func Settle(ctx context.Context, g *engine.Guard, res *engine.Result, err error) error {
	switch {
	case err == nil || ctx.Err() == nil || errors.As(err, new(*engine.WaitError)):
		return err
	case !errors.Is(err, engine.ErrOutcomeUnknown):
		if errors.Is(err, ctx.Err()) {
			err = fmt.Errorf("%w: %w", ErrUnwritten, err)
		}
		return err
	}
	ctx = context.WithoutCancel(ctx)
	g.Store().Drain(ctx)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	info, serr := g.Stat(ctx, res.Key)
	written := serr == nil && info.Record != nil && *info.Record == res.Record
	deleted := res.Record.State == engine.Deleted && errors.Is(serr, engine.ErrNotFound)
	if written || deleted {
		res.Outcome = engine.AlreadyApplied
		return fmt.Errorf("interrupted: the write was applied to %s: %w", res.URL, context.Canceled)
	}
	return fmt.Errorf("interrupted: %w; the object did not show the write afterwards, but the write may still be applied", err)
}

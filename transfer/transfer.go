package transfer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/pool"
)

// DefaultConcurrency is how many files or objects are transferred at once at first, unless the
// options give a number. Files of less than 1 MiB are then sent up to 256 at once, as long as each
// takes less than two seconds. If a store of package s3store throttles, the number is halved.
const DefaultConcurrency = pool.Start

// listAhead is how many listed objects may wait to be handled, so that the next page is fetched
// meanwhile.
const listAhead = 1000

// Outcomes besides those of writes, which are in package guard.
const (
	// Fetched: the object is the local file now.
	Fetched guard.Outcome = "fetched"
	// NotFound: the object was deleted after it was listed.
	NotFound guard.Outcome = "not-found"
	// Vanished: the file or folder was removed before it could be read.
	Vanished guard.Outcome = "vanished"
)

// Errors of a [Result], besides those of package guard.
var (
	// ErrUnreadable: a file or folder of the source can't be read. The others continue.
	ErrUnreadable = errors.New("the source can't be read")
	// ErrBadLink: a symbolic link is broken or leads to a folder that contains it. It comes
	// with ErrUnreadable. [Walk.NoFollow] skips all links.
	ErrBadLink = errors.New("can't follow the symbolic link")
	// ErrChanged: the file changed while it was read, so a mix of old and new bytes may
	// have been sent.
	ErrChanged = errors.New("changed while it was read")
)

// A Result is the result for one file of a tree, or one object.
type Result struct {
	// Name is the file's path below the root of the tree, with slashes.
	Name string
	// File is the path of the local file, for messages. For an [FS] it is the Name.
	File string
	// Key of the object. URL is the same with the store's name before it, if a request
	// was made.
	Key, URL string
	// Outcome is defined in this package or in package guard. It may be set together with an
	// error: then the object was written although something failed.
	Outcome guard.Outcome
	// Bytes is the size of the file.
	Bytes int64
	// Write is the guard's result of a write, zero if there was none.
	Write guard.Result
	// Why is the reason for [Kept].
	Why error
	// Info describes an object that was read.
	Info guard.Info
	// Nth numbers the files in the order in which they were found, from 0. The results
	// come in the order of completion.
	Nth int
}

// Settle determines the outcome of a write that was interrupted by the end of ctx. If err is
// [guard.ErrOutcomeUnknown], it waits up to three seconds for an answer that is still out
// (see [guard.Drainer]), and observes the object once more, for at most five seconds. res
// must be the write's result; its outcome becomes [guard.AlreadyApplied] if the object is this
// write. Any other error, or any error while ctx has not ended, is returned unchanged.
func Settle(ctx context.Context, g *guard.Guard, res *guard.Result, err error) error {
	switch {
	case err == nil || ctx.Err() == nil || errors.As(err, new(*guard.WaitError)):
		return err
	case !errors.Is(err, guard.ErrOutcomeUnknown):
		if errors.Is(err, ctx.Err()) {
			err = fmt.Errorf("interrupted, nothing was written: %w", err)
		}
		return err
	}
	ctx = context.WithoutCancel(ctx)
	if store, ok := g.Store().(guard.Drainer); ok {
		store.Drain(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	info, serr := g.Stat(ctx, res.Key)
	if serr == nil && info.Record != nil && *info.Record == res.Record {
		res.Outcome = guard.AlreadyApplied
		return fmt.Errorf("interrupted: the write was applied to %s: %w", res.URL, context.Canceled)
	}
	return fmt.Errorf("interrupted: %w; the object did not show the write afterwards, but the write may still be applied", err)
}

package nested

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/internal/engine"
)

// A State is something that a command shows to the runs with its token, by a shared lock on a file. The
// system drops the lock of a command that is killed.
type State string

const (
	// writing means that a write is in progress.
	writing State = "writers"
	// Uploading means that the command's gateway has a multipart upload open.
	Uploading State = "uploaders"
	// Connected means that a client is connected to a gateway that is Uploading.
	Connected State = "clients"
)

func (s State) file(tok engine.Token) string {
	return fmt.Sprintf("%s-%.8x", s, sha256.Sum256([]byte(tok.String())))
}

// These count the writes that have ended, and those of them that were interrupted.
const (
	writesEnded       = "writes-ended"
	writesInterrupted = "writes-interrupted"
)

// stateLock creates no file, so it can't be taken in the run of another token.
func (r Run) stateLock(tok engine.Token, s State) *flock.Flock {
	return flock.New(r.file(s.file(tok)), flock.SetFlag(os.O_RDWR))
}

// hold takes the lock of a state in each run with this token.
func (r Run) hold(ctx context.Context, tok engine.Token, s State) map[Run]*flock.Flock {
	// A run holds the lock for an instant, unless it is paused just then.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	locks := make(map[Run]*flock.Flock)
	for _, run := range r.withOuter() {
		lock := run.stateLock(tok, s)
		if held, _ := lock.TryRLockContext(ctx, time.Millisecond); held {
			locks[run] = lock
		}
	}
	return locks
}

// HoldState tells the runs with this token of a state that lasts until end is called.
func (r Run) HoldState(ctx context.Context, tok engine.Token, s State) (end func()) {
	locks := r.hold(ctx, tok, s)
	return func() {
		for _, lock := range locks {
			lock.Unlock()
		}
	}
}

// Sees reports whether a command shows a state under tok.
func (r Run) Sees(tok engine.Token, s State) bool {
	lock := r.stateLock(tok, s)
	free, err := lock.TryLock()
	lock.Unlock()
	return err == nil && !free
}

// BeginWrite tells the runs with this token of a write that lasts until end is called. The write counts as
// interrupted if ctx has ended by then.
func (r Run) BeginWrite(ctx context.Context, tok engine.Token) (end func()) {
	locks := r.hold(ctx, tok, writing)
	return func() {
		for run, lock := range locks {
			if ctx.Err() != nil {
				run.count(writesInterrupted)
			}
			run.count(writesEnded)
			lock.Unlock()
		}
	}
}

// Writes reports whether a command is writing under tok, how many writes have ended, and how many of those
// were interrupted.
func (r Run) Writes(tokens ...engine.Token) (busy bool, ended, interrupted int64) {
	busy = slices.ContainsFunc(tokens, func(tok engine.Token) bool { return r.Sees(tok, writing) })
	return busy, r.counted(writesEnded), r.counted(writesInterrupted)
}

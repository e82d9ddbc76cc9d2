package uploads

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
)

// earlyReads are the reads that precede a command's claim, and so can run while it looks up its scope.
type earlyReads struct {
	hiding  earlyRead[struct{}]
	vacancy earlyRead[bool]
	source  earlyRead[engine.Info]
}

// An earlyRead is a read that runs in the background.
type earlyRead[T any] struct {
	at      cli.Location // zero if none was started
	running sync.WaitGroup
	value   T
	err     error
}

// start calls read in the background, unless it has already been started for at.
func (r *earlyRead[T]) start(ctx context.Context, proc *cli.Process, at cli.Location, read func(context.Context) (T, error)) *earlyRead[T] {
	if r.at == at {
		return r
	}
	r.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	r.at = at
	r.running.Go(func() { r.value, r.err = read(ctx) })
	proc.AtExit(func() error {
		cancel()
		r.running.Wait()
		return nil
	})
	return r
}

// wait returns the result of the read.
func (r *earlyRead[T]) wait() (T, error) {
	r.running.Wait()
	return r.value, r.err
}

// checkEarly starts the check that a write at an object, or under a prefix with its slash, hides nothing, if the store needs it.
func (u *Uploader) checkEarly(ctx context.Context, at cli.Location) {
	if !u.stores.StoreMayHide(ctx, at.Bucket) {
		return
	}
	switch g, err := u.stores.Site.ReadingGuard(ctx, at.Bucket); {
	case err != nil: // opening the writer reports it
	case at.IsFolder():
		u.vacancy(ctx, g, at)
	case engine.CheckKey(at.Key) == nil:
		u.hiding(ctx, g, at)
	}
}

// hiding starts a [miniolist.CheckWrite] of an object.
func (u *Uploader) hiding(ctx context.Context, g *engine.Guard, at cli.Location) *earlyRead[struct{}] {
	return u.early.hiding.start(ctx, u.proc, at, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, miniolist.CheckWrite(ctx, g, at.Key)
	})
}

// vacancy starts a [miniolist.IsVacant] of a prefix.
func (u *Uploader) vacancy(ctx context.Context, g *engine.Guard, at cli.Location) *earlyRead[bool] {
	return u.early.vacancy.start(ctx, u.proc, at, func(ctx context.Context) (bool, error) { return miniolist.IsVacant(ctx, g, at.Key), nil })
}

// source starts a HEAD of the object to copy. A previous owner may still replace that object, so the copy observes it again.
func (u *Uploader) source(ctx context.Context, g *engine.Guard, at cli.Location) *earlyRead[engine.Info] {
	return u.early.source.start(ctx, u.proc, at, func(ctx context.Context) (engine.Info, error) { return g.Stat(ctx, at.Key) })
}

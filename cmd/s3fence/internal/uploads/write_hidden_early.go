package uploads

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
)

// An earlyCheck is a [miniolist.CheckWrite] that runs while the command looks up its scope.
type earlyCheck struct {
	at      cli.Location // zero if none was started
	running sync.WaitGroup
	err     error
}

// checkEarly starts the check of the command's one object, if the store needs it. [Uploader.checkWrite] has the result.
func (u *Uploader) checkEarly(ctx context.Context, at cli.Location) {
	c := &u.early
	if c.at != (cli.Location{}) || !u.stores.StoreMayHide(ctx, at.Bucket) {
		return
	}
	g, err := u.stores.Site.ReadingGuard(ctx, at.Bucket)
	if err != nil { // opening the writer reports it
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	c.at = at
	c.running.Go(func() { c.err = miniolist.CheckWrite(ctx, g, at.Key) })
	u.proc.AtExit(func() error {
		cancel()
		c.running.Wait()
		return nil
	})
}

// checkWrite is [miniolist.CheckWrite]. It uses the result of [Uploader.checkEarly], if that is about the same object.
func (u *Uploader) checkWrite(ctx context.Context, g *engine.Guard, at cli.Location) error {
	if u.early.at != at {
		return miniolist.CheckWrite(ctx, g, at.Key)
	}
	u.early.running.Wait()
	return u.early.err
}

package main

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/hidden"
)

// An earlyCheck is a [hidden.CheckWrite] that runs while the command looks up its scope.
type earlyCheck struct {
	at      location // zero if none was started
	running sync.WaitGroup
	err     error
}

// checkEarly starts the check of the command's one object, if the store needs it. [app.checkWrite] has the result.
func (a *uploader) checkEarly(ctx context.Context, at location) {
	c := &a.early
	if c.at != (location{}) || !a.storeMayHide(ctx, at.bucket) {
		return
	}
	g, err := a.configured.ReadingGuard(ctx, at.bucket)
	if err != nil { // opening the writer reports it
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	c.at = at
	c.running.Go(func() { c.err = hidden.CheckWrite(ctx, g, at.key) })
	a.atExit(func() error {
		cancel()
		c.running.Wait()
		return nil
	})
}

// checkWrite is [hidden.CheckWrite]. It uses the result of [app.checkEarly], if that is about the same object.
func (a *uploader) checkWrite(ctx context.Context, g *engine.Guard, at location) error {
	if a.early.at != at {
		return hidden.CheckWrite(ctx, g, at.key)
	}
	a.early.running.Wait()
	return a.early.err
}

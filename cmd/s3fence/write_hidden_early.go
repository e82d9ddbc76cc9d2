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
func (a *app) checkEarly(ctx context.Context) {
	c := &a.early
	if a.cmd.object == nil || c.at != (location{}) {
		return
	}
	at, ok := a.cmd.object(a.cmd.Flags().Args())
	if !ok || !a.storeMayHide(ctx, at.bucket) {
		return
	}
	g, err := a.configured.ReadingGuard(ctx, at.bucket)
	if err != nil { // opening the writer reports it
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	c.at = at
	c.running.Go(func() { c.err = hidden.CheckWrite(ctx, g, at.key) })
	a.closers = append(a.closers, func() error {
		cancel()
		c.running.Wait()
		return nil
	})
}

// checkWrite is [hidden.CheckWrite]. It uses the result of [app.checkEarly], if that is about the same object.
func (a *app) checkWrite(ctx context.Context, g *engine.Guard, at location) error {
	if a.early.at != at {
		return hidden.CheckWrite(ctx, g, at.key)
	}
	a.early.running.Wait()
	return a.early.err
}

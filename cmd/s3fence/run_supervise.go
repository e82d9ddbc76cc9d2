package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"time"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
)

// exitOverdue is the exit code of --max-runtime, and of timeout(1).
const exitOverdue = 124

// limitRuntime returns a context that also ends when the command has run for too long.
func limitRuntime(ctx context.Context, name string, limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return context.WithCancel(ctx)
	}
	overdue := fmt.Errorf("%s ran for longer than --max-runtime %v: %w", name, limit, context.DeadlineExceeded)
	return context.WithTimeoutCause(ctx, limit, &exitError{overdue, exitOverdue})
}

// runHolding runs the command while the lease is held. It returns the command's
// exit code, or an error if it was stopped: the lease was lost, or its time was up. gw may be nil.
func runHolding(ctx context.Context, a *app, own *tenure, cmd *exec.Cmd, f runFlags, gw *gateway.Gateway) (int, error) {
	signals := make(chan os.Signal, 64)
	signal.Notify(signals, forwarded()...)
	defer signal.Stop(signals)
	p, err := start(cmd, runVariable+"="+own.dir)
	if err != nil {
		return 0, notRun(err)
	}
	defer p.close()
	allowed, cancel := limitRuntime(own.held, cmd.Args[0], f.maxRuntime)
	defer cancel()
	lost, ended := allowed.Done(), p.ended
	var loss error
	var grace, look <-chan time.Time
	code := 0
	for {
		select {
		case s := <-signals:
			p.signal(s)
		case <-lost:
			lost = nil
			loss = context.Cause(allowed)
			why, _ := guard.Explain(loss)
			a.log.WarnContext(ctx, strings.ReplaceAll(why, "-", " ")+": terminating the command", "grace", f.grace, "error", loss)
			if gw != nil {
				// Stop the gateway before signalling the command, which could write once
				// more.
				sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
				if err := gw.Stop(sctx, loss); err != nil {
					a.log.WarnContext(ctx, "writes in progress did not finish in time", "error", err)
				}
				cancel()
			}
			p.terminate()
			if grace == nil {
				grace = time.After(f.grace)
			}
		case <-grace:
			if ended == nil {
				a.log.WarnContext(ctx, "killing the processes that the command left", "grace", f.grace)
			}
			p.kill()
			grace = nil
		case code = <-ended:
			ended = nil
			for len(signals) > 0 {
				p.signal(<-signals)
			}
			if loss == nil && p.cutShort(code) {
				grace = time.After(f.grace)
			}
		case <-look:
		}
		// The processes below a command that was told to end keep the lease and the endpoint
		// while they finish.
		if ended == nil && (grace == nil || !p.alive()) {
			return code, loss
		}
		if ended == nil {
			look = time.After(50 * time.Millisecond)
		}
	}
}

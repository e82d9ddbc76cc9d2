package main

import (
	"cmp"
	"context"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
)

// QueueOutput keeps a reader that has stalled from blocking run or serve, which must still renew its lease, stop its
// job and release the lease.
func (a *jobHost) QueueOutput() {
	switch a.cmd.traits.Hosts {
	case traits.Clients:
		a.queueServeOutput()
	case traits.Child:
		stdout := console.NewQueue(a.stdout)
		stderr := console.NewQueue(a.stderr)
		a.stdout = stdout
		a.stderr = stderr
		a.queues = []*console.Queue{stdout, stderr}
	}
}

// FlushOutput waits for the readers of the queued output. It returns the exit code, which is not 0 if the result was
// not delivered.
func (a *jobHost) FlushOutput(ctx context.Context, code int) int {
	if a.queues == nil {
		return code
	}
	var delivered bool
	if a.cmd.traits.Hosts == traits.Clients {
		delivered = a.flushServeOutput(ctx)
	} else {
		delivered = a.flushRunOutput(ctx, code == 0)
	}
	if code == 0 && !delivered {
		return exitPipe
	}
	return code
}

// flushRunOutput reports whether the result was delivered. It waits neither after a signal nor after --max-runtime,
// except that the result of a success is worth any wait.
func (a *jobHost) flushRunOutput(ctx context.Context, succeeded bool) bool {
	inTime := ctx
	if limit := a.limits().maxRuntime; limit > 0 {
		var cancel context.CancelFunc
		inTime, cancel = context.WithDeadline(ctx, cmp.Or(a.phases.overdueAt, time.Now().Add(limit))) // the job may not have started
		defer cancel()
	}
	if !succeeded {
		ctx = inTime
	}
	delivered := a.queues[0].Flush(ctx)
	a.queues[1].Flush(inTime)
	return delivered
}

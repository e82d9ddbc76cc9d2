package jobs

import (
	"cmp"
	"context"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
)

// QueueOutput keeps a reader that has stalled from blocking run or serve, which must still renew its lease, stop its
// job and release the lease.
func (h *Host) QueueOutput() {
	switch h.proc.Cmd.Traits.Hosts {
	case traits.Clients:
		h.queueServeOutput()
	case traits.Child:
		stdout := console.NewQueue(h.out.Stdout)
		stderr := console.NewQueue(h.out.Stderr)
		h.out.Stdout = stdout
		h.out.Stderr = stderr
		h.queues = []*console.Queue{stdout, stderr}
	}
}

// FlushOutput waits for the readers of the queued output. It returns the exit code, which is not 0 if the result was
// not delivered.
func (h *Host) FlushOutput(ctx context.Context, code int) int {
	if h.queues == nil {
		return code
	}
	var delivered bool
	if h.proc.Cmd.Traits.Hosts == traits.Clients {
		delivered = h.flushServeOutput(ctx)
	} else {
		delivered = h.flushRunOutput(ctx, code == 0)
	}
	if code == 0 && !delivered {
		return cli.ExitPipe
	}
	return code
}

// flushRunOutput reports whether the result was delivered. It waits neither after a signal nor after --max-runtime,
// except that the result of a success is worth any wait.
func (h *Host) flushRunOutput(ctx context.Context, succeeded bool) bool {
	inTime := ctx
	if limit := h.limits().maxRuntime; limit > 0 {
		var cancel context.CancelFunc
		inTime, cancel = context.WithDeadline(ctx, cmp.Or(h.phases.overdueAt, time.Now().Add(limit))) // the job may not have started
		defer cancel()
	}
	if !succeeded {
		ctx = inTime
	}
	delivered := h.queues[0].Flush(ctx)
	h.queues[1].Flush(inTime)
	return delivered
}

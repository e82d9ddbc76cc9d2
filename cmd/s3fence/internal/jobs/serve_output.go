package jobs

import (
	"bytes"
	"context"
	"io"
	"log/slog"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
)

// queueServeOutput keeps a reader that has stalled from blocking serve. Only lines of the access log may be dropped.
func (h *Host) queueServeOutput() {
	stdout := console.NewQueue(h.out.Stdout)
	stderr := stdout // one reader gets the lines in their order, and the result last
	if !console.SameFile(h.out.Stdout, h.out.Stderr) {
		stderr = console.NewQueue(h.out.Stderr)
	}
	stderr.Notice = func(dropped int) []byte {
		var line bytes.Buffer
		slog.New(h.recordsTo(&line)).Warn("lines of the access log were dropped, because the log was not being read", "lines", dropped)
		return line.Bytes()
	}
	h.out.Stdout = stdout.Lossless()
	h.out.Stderr = stderr.Lossless()
	h.queues = []*console.Queue{stdout, stderr}
}

// flushServeOutput waits for the readers, and reports whether the result was delivered. A signal is the usual end of
// serve, so only a further one ends the wait.
func (h *Host) flushServeOutput(ctx context.Context) bool {
	ctx, cancel := CatchSignals(context.WithoutCancel(ctx))
	defer cancel()
	delivered := h.queues[0].FlushLossless(ctx)
	if h.queues[1] != h.queues[0] {
		h.queues[1].FlushLossless(ctx)
	}
	return delivered
}

// recordsTo returns a handler that writes each record as JSON or text.
func (h *Host) recordsTo(w io.Writer) slog.Handler {
	if h.out.LogFormat == "json" {
		return slog.NewJSONHandler(w, nil)
	}
	return slog.NewTextHandler(w, nil)
}

// accessLog returns the gateway's logger, which logs each request unless -q is given. An attached serve shares
// the log of its program, so it does that only with -v.
func accessLog(h *Host, f serveFlags) *slog.Logger {
	if h.out.Quiet {
		return slog.New(slog.DiscardHandler)
	}
	others := h.recordsTo(h.out.Stderr)
	if f.attached {
		others = h.out.Log.Handler()
	}
	return slog.New(accessHandler{others, h.recordsTo(h.queues[1])})
}

// An accessHandler separates the access log, which is at info level, from the gateway's other records.
type accessHandler struct {
	slog.Handler
	requests slog.Handler
}

// Handle implements [slog.Handler].
func (h accessHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelInfo {
		return h.requests.Handle(ctx, r)
	}
	return h.Handler.Handle(ctx, r)
}

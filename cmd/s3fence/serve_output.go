package main

import (
	"bytes"
	"context"
	"io"
	"log/slog"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
)

// queueServeOutput keeps a reader that has stalled from blocking serve. Only lines of the access log may be dropped.
func (a *jobHost) queueServeOutput() {
	stdout := console.NewQueue(a.stdout)
	stderr := stdout // one reader gets the lines in their order, and the result last
	if !console.SameFile(a.stdout, a.stderr) {
		stderr = console.NewQueue(a.stderr)
	}
	stderr.Notice = func(dropped int) []byte {
		var line bytes.Buffer
		slog.New(a.recordsTo(&line)).Warn("lines of the access log were dropped, because the log was not being read", "lines", dropped)
		return line.Bytes()
	}
	a.stdout = stdout.Lossless()
	a.stderr = stderr.Lossless()
	a.queues = []*console.Queue{stdout, stderr}
}

// flushServeOutput waits for the readers, and reports whether the result was delivered. A signal is the usual end of
// serve, so only a further one ends the wait.
func (a *jobHost) flushServeOutput(ctx context.Context) bool {
	ctx, cancel := catchSignals(context.WithoutCancel(ctx))
	defer cancel()
	delivered := a.queues[0].FlushLossless(ctx)
	if a.queues[1] != a.queues[0] {
		a.queues[1].FlushLossless(ctx)
	}
	return delivered
}

// recordsTo returns a handler that writes each record as JSON or text.
func (a *jobHost) recordsTo(w io.Writer) slog.Handler {
	if a.logFmt == "json" {
		return slog.NewJSONHandler(w, nil)
	}
	return slog.NewTextHandler(w, nil)
}

// accessLog returns the gateway's logger, which logs each request unless -q is given. An attached serve shares
// the log of its program, so it does that only with -v.
func accessLog(a *jobHost, f serveFlags) *slog.Logger {
	if a.quiet {
		return slog.New(slog.DiscardHandler)
	}
	others := a.recordsTo(a.stderr)
	if f.attached {
		others = a.log.Handler()
	}
	return slog.New(accessHandler{others, a.recordsTo(a.queues[1])})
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

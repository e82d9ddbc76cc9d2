package engine

import (
	"context"
	"log/slog"
)

// Loud returns a logger with the handler of log, which logs every warning whatever that handler's level. It is for
// the few warnings that a quiet command must still print, because its exit code does not show the problem.
func Loud(log *slog.Logger) *slog.Logger { return slog.New(loudHandler{log.Handler()}) }

type loudHandler struct{ slog.Handler }

// Enabled implements [slog.Handler].
func (h loudHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || h.Handler.Enabled(ctx, level)
}

// WithAttrs implements [slog.Handler].
func (h loudHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return loudHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements [slog.Handler].
func (h loudHandler) WithGroup(name string) slog.Handler {
	return loudHandler{h.Handler.WithGroup(name)}
}

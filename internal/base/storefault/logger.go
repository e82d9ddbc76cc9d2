package storefault

import (
	"cmp"
	"context"
	"log/slog"
)

type loggerKey struct{}

// WithLogger returns the context for a store's call. A store has no logger of its own, so it warns through log,
// which may be nil, for example if a request has lost its time limit.
func WithLogger(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, loggerKey{}, log)
}

// Logger returns the logger that [WithLogger] has put into ctx, or else the default logger.
func Logger(ctx context.Context) *slog.Logger {
	log, _ := ctx.Value(loggerKey{}).(*slog.Logger)
	return cmp.Or(log, slog.Default())
}

package s3fence

import (
	"context"
	"log/slog"
)

// onlyWarnings drops log records below the warning level, such as the line that a gateway logs for each request.
type onlyWarnings struct{ slog.Handler }

// Enabled implements slog.Handler.
func (h onlyWarnings) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}

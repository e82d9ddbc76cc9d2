package main

import (
	"context"
	"log/slog"

	"github.com/s3fence/s3fence/internal/engine"
)

// A reader has the commands that read objects.
type reader struct {
	*streams
	*stores
	*reporter
}

// newReader returns a reader.
func newReader(out *streams, st *stores, rep *reporter) *reader {
	return &reader{out, st, rep}
}

// openObject parses a URL, which must name an object, and opens its bucket.
func (a *reader) openObject(ctx context.Context, url string) (*engine.Guard, location, error) {
	at, err := parseObject(url)
	if err != nil {
		return nil, at, err
	}
	g, err := a.configured.Guard(ctx, at.bucket)
	return g, at, err
}

func warnUnfenced(ctx context.Context, log *slog.Logger, info engine.Info) {
	if info.Record == nil {
		log.WarnContext(ctx, "the object is not fenced", "url", info.URL)
	}
}

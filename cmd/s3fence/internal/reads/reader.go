// Package reads has the commands that read objects: get, cat, ls, stat, presign, and those that read a published set.
package reads

import (
	"context"
	"log/slog"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Reader creates the commands, and has what they use.
type Reader struct {
	out      *cli.Output
	stores   *cli.Stores
	reporter *cli.Reporter
}

// New returns a Reader.
func New(out *cli.Output, st *cli.Stores, rep *cli.Reporter) *Reader {
	return &Reader{out, st, rep}
}

// openObject parses a URL, which must name an object, and opens its bucket.
func (rd *Reader) openObject(ctx context.Context, url string) (*engine.Guard, cli.Location, error) {
	at, err := cli.ParseObject(url)
	if err != nil {
		return nil, at, err
	}
	g, err := rd.stores.Site.Guard(ctx, at.Bucket)
	return g, at, err
}

func warnUnfenced(ctx context.Context, log *slog.Logger, info engine.Info) {
	if info.Record == nil {
		log.WarnContext(ctx, "the object is not fenced", "url", info.URL)
	}
}

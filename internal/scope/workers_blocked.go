package scope

import (
	"context"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// BlockedUntil is [engine.BlockedUntil] for the key that info describes, which may have no object. It returns zero if
// the key is not known to be in a scope for workers, or if its item can't be read.
func BlockedUntil(ctx context.Context, at site.Site, info engine.Info) time.Time {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	var name string
	if info.Record != nil {
		name = info.Record.Scope
	} else if f := OwnerOf(ctx, at, info.URL+"/"); f != nil && f.Workers {
		name = f.Scope
	}
	if bucket, _ := Bucket(name); bucket != bucketOf(info.URL) { // that includes a copy from another bucket
		return time.Time{}
	}
	until, err := blockedUntil(ctx, at.For(name), name, info)
	if err != nil {
		at.Options.Logger.DebugContext(ctx, "the key's item could not be read", "url", info.URL, "error", err)
	}
	return until
}

func blockedUntil(ctx context.Context, at site.Site, name string, info engine.Info) (time.Time, error) {
	p, err := at.ReadPointer(ctx)
	if err != nil || p == nil || !p.Workers {
		return time.Time{}, err
	}
	counter, err := at.Follow(ctx, p)
	if err != nil {
		return time.Time{}, err
	}
	return engine.BlockedUntil(ctx, private.Lookup[engine.WorkerTable](counter), name, p.Issuer, info.Key, info.Date)
}

package engine

import (
	"context"
	"io"
)

// optional holds the optional interfaces of a [Store]. A field is nil if the store lacks that interface.
// The comment of Store lists what is lost then.
type optional struct {
	limitedDeleter LimitedDeleter
	versionDeleter VersionDeleter
	partStreamer   PartStreamer
	drainer        Drainer
	patience       Patience
	annotator      annotator
	provable       provable
}

func optionalOf(store Store) (o optional) {
	o.limitedDeleter, _ = store.(LimitedDeleter)
	o.versionDeleter, _ = store.(VersionDeleter)
	o.partStreamer, _ = store.(PartStreamer)
	o.drainer, _ = store.(Drainer)
	o.patience, _ = store.(Patience)
	o.annotator, _ = store.(annotator)
	o.provable, _ = store.(provable)
	return o
}

// A PartStreamer is a [Store] that sends a part from a reader in one pass, without buffering
// it. r may be [Hashed]. If the bucket needs a part's digest first, StreamPart returns
// [ErrUnsupported] and leaves r unread.
type PartStreamer interface {
	StreamPart(ctx context.Context, up Upload, number int, r io.Reader, size int64) (Part, error)
}

// An annotator is a Store whose objects may have annotations.
type annotator interface {
	Annotated(ctx context.Context, key, versionID string) (bool, error)
}

// A provable is a Store whose server may be any S3 implementation, and which therefore has a profile.
type provable interface {
	Profile(rootStore Store, root string) ProfileSource
}

package guard

import (
	"context"
	"time"
)

// Info is the fence state of one object.
type Info struct {
	Key, URL string
	// Prefix reports, in a walk, that Key is a common prefix, and the other fields are
	// zero.
	Prefix bool
	// Record is nil when the object is not fenced.
	Record   *Record
	ETagKind ETagKind
	Object
	// Requests made to the store.
	Requests int

	// reading is set by a Get with ToReplace.
	reading *pendingReading
}

// A reading is the answer to the HEAD beside a GET. It is kept where no caller can change it.
type reading struct {
	// by is the Guard that sent the HEAD.
	by     any
	key    string
	object Object
	// before is what the Guard remembered of the key before the HEAD.
	before Remembered
	// at is when the answer came.
	at time.Time
}

// A pendingReading is a HEAD that may still be in flight. Its result is set before done is closed, and
// is nil if the HEAD failed.
type pendingReading struct {
	done   chan struct{}
	result *reading
}

// await returns the result. It returns nil if p is nil, or if ctx ends first.
func (p *pendingReading) await(ctx context.Context) *reading {
	if p == nil {
		return nil
	}
	select {
	case <-p.done:
		return p.result
	case <-ctx.Done():
		return nil
	}
}

// readingMaxAge is how long a HEAD counts while the caller makes the bytes. Its slow work must not use up the
// request's time limit, or hide that the key was deleted and created again with the same bytes.
const readingMaxAge = time.Second

// An ETagKind says whether an object's ETag can come back.
type ETagKind string

// The kinds. An empty one means unknown.
const (
	// ETagUnique: every write gets a different ETag.
	ETagUnique ETagKind = "unique"
	// ETagSalted: a multipart ETag made unique by its part boundaries.
	ETagSalted ETagKind = "salted"
	// ETagLimited: it can come back, but only when no request that saw it earlier can be
	// applied any more.
	ETagLimited ETagKind = "limited"
	// ETagRepeatable: the same bytes get the same ETag.
	ETagRepeatable ETagKind = "repeatable"
)

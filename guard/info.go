package guard

import "time"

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
	reading *reading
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

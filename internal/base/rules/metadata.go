package rules

import (
	"maps"
	"slices"
)

// The names of s3fence's entries in the user metadata of a program's objects. They are stored, so they never change.
const (
	RecordKey   = "fence-token"    // the fence record
	RecentKey   = "fence-recent"   // only in an unconverted scope's objects, and ignored
	AdoptedKey  = "fence-adopted"  // only in such objects: marks an adoption whose write id the caller chose
	PositionKey = "fence-position" // the position of the event that wrote a worker's output

	// MetadataPrefix begins each of those names.
	MetadataPrefix = "fence-"
)

// A Reservation says how s3fence treats one name in user metadata.
type Reservation struct {
	// Refused fails a write whose caller sets the name.
	Refused bool
	// Hidden keeps the entry from the clients of a gateway.
	Hidden bool
	// DroppedByCopy omits the entry when an object's metadata is copied.
	DroppedByCopy bool
	// DroppedByWorker omits the entry from the metadata that a handler passes to a write.
	DroppedByWorker bool
}

var reserved = map[string]Reservation{
	RecordKey:   {Refused: true, Hidden: true, DroppedByCopy: true, DroppedByWorker: true},
	RecentKey:   {Refused: true, Hidden: true, DroppedByCopy: true, DroppedByWorker: true},
	AdoptedKey:  {DroppedByCopy: true},
	PositionKey: {DroppedByWorker: true},
}

// Reserved returns the treatment of a name in lower case. It is zero for a name that is free for programs to use.
func Reserved(name string) Reservation { return reserved[name] }

// HiddenNames returns the names that are [Reservation.Hidden], in sorted order.
func HiddenNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reserved)), func(name string) bool { return !reserved[name].Hidden })
}

package engine

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// A stagedCopy is the call that assembles a staged upload and copies it to its key. Neither an abort
// of the upload nor a delete of the staged object is sure to stop it: the object may not be there yet,
// or was read already.
type stagedCopy struct {
	// record has the token and the sequence that the copy writes with.
	record Record
	// failed is set once the copy can no longer be applied.
	failed atomic.Bool
}

// endedBy reports whether held, which may be nil, is the record of the copy itself or of a later write.
func (c *stagedCopy) endedBy(held *Record) bool {
	return held != nil && held.Issuer == c.record.Issuer && held.Scope == c.record.Scope && held.Fence().Compare(c.record.Fence()) >= 0
}

// copyDoubt is how long a copy with an unknown outcome is remembered. A store may take minutes for a
// large one.
const copyDoubt = 15 * time.Minute

// stagedCopies has the copies of a Guard that are running, or recently ended with an unknown outcome.
type stagedCopies struct {
	stagingKeys sync.Map // by *stagedCopy
}

// begin notes a copy from a staging key. The caller passes the copy's error to end.
func (s *stagedCopies) begin(stagingKey string, record Record) (end func(error)) {
	c := &stagedCopy{record: record}
	s.stagingKeys.Store(c, stagingKey)
	forget := func() { s.stagingKeys.Delete(c) }
	return func(err error) {
		if errors.Is(err, ErrOutcomeUnknown) {
			time.AfterFunc(copyDoubt, forget)
			return
		}
		c.failed.Store(err != nil)
		forget()
	}
}

// from returns the copies from a staging key.
func (s *stagedCopies) from(stagingKey string) (copies []*stagedCopy) {
	for c, key := range s.stagingKeys.Range {
		if key == stagingKey {
			copies = append(copies, c.(*stagedCopy))
		}
	}
	return copies
}

package owned

import (
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Claimed reports whether f shows tok as the owner, with no previous owner to wait for. If f was just read, a
// claim on a tested store would only read it again. f may be nil.
func Claimed(f *engine.ExclusiveScope, tok engine.Token) bool {
	if f == nil || f.Issuer != tok.Issuer() || f.Number != tok.Number() {
		return false
	}
	// WaitsFor also marks a rebuilt fence, whose claim looks for overlaps.
	return f.WaitsFor == "" && f.Quiet.IsZero()
}

// LastPermit returns when the last of the permits in f ends.
func LastPermit(f *engine.ExclusiveScope) time.Time {
	last := f.SharedUntil
	for _, p := range f.Permits {
		if p.Until.After(last) {
			last = p.Until
		}
	}
	return last
}

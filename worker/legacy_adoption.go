package worker

import (
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// This file reads what adoptions have left in a named scope before its conversion.
//
// A "stand-in" is the fence record of an event that was pending when its key was adopted. It has the adoption's
// number, with a sequence that encodes the event's own number and sequence. Such records are only read.
const (
	// standInMark follows the eventBytes in a stand-in's write id.
	standInMark = "\x57\xa2\xd1\x40"
	// Each event had standInWrites sequences, all above standInFloor.
	standInWrites = 100
	standInFloor  = engine.MaxSequence / 2
)

// ownFence returns the original number and sequence of the event that wrote r. They differ from those
// in r if the write was a stand-in.
func ownFence(r *guard.Record) guard.Fence {
	if r.Sequence <= standInFloor || string(r.WriteID[eventBytes:][:len(standInMark)]) != standInMark {
		return r.Fence()
	}
	behind := (engine.MaxSequence-r.Sequence)/standInWrites + 1
	return guard.Fence{Number: r.Number - behind, Sequence: r.Sequence - engine.MaxSequence + behind*standInWrites}
}

// hidesOrder reports whether the stale refusal r is caused only by an adoption's number. The key may
// then hold older content than the event's.
func hidesOrder(r *guard.Refusal) bool {
	own := ownFence(r.Held)
	if own == r.Held.Fence() {
		return r.Adopted
	}
	return own.Compare(r.Offered.Fence()) <= 0
}

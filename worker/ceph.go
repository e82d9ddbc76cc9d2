package worker

import (
	"context"
	"encoding/hex"
	"errors"
	"math/bits"
	"slices"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

const cephSource = "ceph:s3"

// cephPrefix makes Ceph's byte-swapped sequencers sort above the raw ones that releases up to 0.7.0
// stored.
const cephPrefix = "01"

// risingSequencer returns a notification's sequencer as a number that increases from one event to the
// next. Ceph's sequencer is a timestamp: four bytes of seconds and four of nanoseconds, each
// little-endian.
func risingSequencer(r events.S3EventRecord) string {
	b, err := hex.DecodeString(r.S3.Object.Sequencer)
	if r.EventSource != cephSource || err != nil || len(b) != 8 {
		return r.S3.Object.Sequencer
	}
	slices.Reverse(b[:4])
	slices.Reverse(b[4:])
	return cephPrefix + hex.EncodeToString(b)
}

// respectingOldCephPlaces wraps do so that a Ceph event first reads the key's fence record. The check
// is needed because every such event has a higher token than any output of a release up to 0.7.0, even
// the output of the same or a later event.
func (j *Job) respectingOldCephPlaces(ctx context.Context, key string, do writeFunc) writeFunc {
	if !j.fromCeph {
		return do
	}
	return func(tok guard.Token, o engine.PutOptions) (engine.Result, error) {
		info, err := j.w.g.Stat(ctx, key)
		res := engine.Result{Key: key, URL: info.URL, Requests: info.Requests}
		if err != nil && !errors.Is(err, guard.ErrNotFound) && !errors.Is(err, guard.ErrCorruptRecord) {
			return res, err
		}
		res.Outcome = j.outcomeAtOldCephPlace(info.Record)
		if res.Outcome != "" {
			return res, nil
		}
		res, err = do(tok, o)
		res.Requests += info.Requests
		return res, err
	}
}

// outcomeAtOldCephPlace returns [Kept] or [Superseded] if held, which may be nil, has the raw sequencer
// of this event or of a later one. Otherwise it returns "".
func (j *Job) outcomeAtOldCephPlace(held *guard.Record) guard.Outcome {
	if held == nil || held.Issuer != j.tok.Issuer() || held.Scope != j.tok.Scope() {
		return ""
	}
	stored := storedSequencer(*held)
	if !stored.IsUint64() { // it starts with cephPrefix
		return ""
	}
	seconds := bits.ReverseBytes32(uint32(stored.Uint64() >> 32))
	nanoseconds := bits.ReverseBytes32(uint32(stored.Uint64()))
	theirs := uint64(seconds)<<32 | uint64(nanoseconds)
	ours := storedSequencer(guard.Record{Number: j.tok.Number(), Sequence: j.sequence})
	ours.SetBit(ours, 64, 0) // drops cephPrefix
	switch {
	case nanoseconds >= 1e9, theirs < ours.Uint64():
		return ""
	case theirs == ours.Uint64():
		return Kept
	}
	return Superseded
}

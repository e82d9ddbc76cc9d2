package engine

// A tombstone is the small object with which an unconverted scope has replaced a deleted one: see legacy_fence.go. It
// has the delete's fence record. This file recognises tombstones, and removes them after a conversion.

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

func tombstoneSize(r Record) int64 { return int64(len(recordJSON("s3fence_tombstone", r))) }

var (
	smallestTombstone = tombstoneSize(Record{Scope: "s", Number: 1, Sequence: 1})
	largestTombstone  = tombstoneSize(Record{Scope: strings.Repeat("s", MaxScope), Number: math.MaxInt64, Sequence: MaxSequence})
)

// MayBeTombstone reports whether an object of this size may be a tombstone. A listing without
// metadata does not identify tombstones.
func MayBeTombstone(size int64) bool {
	return (smallestTombstone <= size && size <= largestTombstone) || size < 0
}

// isTombstone reports whether obj, whose record is r, is a tombstone. A client that keeps the metadata may have overwritten
// one with real content.
func isTombstone(r Record, obj Object) bool {
	return r.State == Deleted && obj.Size == tombstoneSize(r)
}

// RemoveTombstone deletes the object at key if it is a tombstone, and reports whether it did. Workers may write meanwhile.
//
// If the tombstone is the scope's own, its record and its position move into the key's item, whatever the floor, unless
// the item has a later delete. Another scope's tombstone is removed only if it counts as unfenced. It is older than every token,
// so the item does not record it. A key outside the scope's prefixes is left alone.
func (s *SharedScope) RemoveTombstone(ctx context.Context, key string) (removed bool, err error) {
	obj, err := (&call{g: s.g}).head(ctx, key, HeadOptions{})
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	r, damaged := ParseRecord(obj.Metadata[RecordKey])
	if damaged != nil || !isTombstone(r, obj) {
		return false, nil //nolint:nilerr // it is no tombstone
	}

	// No object or item gets this token. It passes the floor and the write rule, and the ETag, which no other
	// object can have, confines it to the tombstone.
	above := partialToken(s.id, s.Name(), workersToken, "")
	remove := &tombstoneSender{bodilessSender: bodilessSender{do: sendDelete}, record: r, position: obj.Metadata[rules.PositionKey]}
	_, err = s.g.delete(ctx, above, key, DeleteOptions{Absent: true, IfETag: obj.ETag}, remove)
	if errors.Is(err, ErrPreconditionFailed) || ReasonOf(err) == ErrScopeMismatch || ReasonOf(err) == ErrIssuerMismatch {
		return false, nil
	}
	return err == nil, err
}

// A tombstoneSender deletes a tombstone, and gives the key's item the mark of the tombstone instead of the write's own.
type tombstoneSender struct {
	bodilessSender
	record   Record
	position string
}

func (t *tombstoneSender) send(ctx context.Context, w *write, v verdict, seen observation) (PutResult, error) {
	swap := *v.swap
	swap.deleted = swap.from.deleted
	marked, err := ParseRecord(swap.deleted.record)
	if sameCounter(t.record, w.res.Record) && (err != nil || olderThan(marked, t.record)) {
		swap.deleted = deleteMark{t.record.String(), t.position}
	}
	v.swap = &swap
	return t.bodilessSender.send(ctx, w, v, seen)
}

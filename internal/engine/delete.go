package engine

import (
	"context"
	"errors"
	"math"
	"strings"
)

// DeleteOptions configure a Delete. The zero value of each field means its default.
type DeleteOptions struct {
	// SSE, SSEKMSKeyID, Sequence and WriteID are as in [PutOptions].
	SSE, SSEKMSKeyID string
	Sequence         int64
	WriteID          WriteID
	// Absent writes a tombstone even if the key has no object or already has a tombstone. An
	// older owner that has yet to write the key is then refused. Default: such a key is
	// ErrNotFound.
	Absent bool
	// IfETag, if set, deletes the object only if it has this ETag, as taken from a listing. An
	// object written since is kept, whatever its number ([ErrPreconditionFailed]).
	IfETag string
	// Adopt and Overtake are as in [PutOptions]. With Adopt, an expired key gets a tombstone.
	Adopt, Overtake bool
	// DryRun reports what would happen, without writing.
	DryRun bool
	// Hook is as in [PutOptions]. The tombstone gets the hook's metadata entry.
	Hook *WriteHook
}

// Delete replaces the object at key with a tombstone, if tok's number is higher than the one the
// object holds. Reads through the Guard then find nothing, and writers need an even higher number. A
// plain delete would remove the high-water mark with the object.
//
// The tombstone is a small JSON object that carries the write id, so the ETag rule holds on
// every store. A versioned bucket keeps the older versions.
//
// In an exclusive scope, Delete removes the object and leaves no tombstone. There, Absent makes
// deleting a missing object succeed, and removes a tombstone written before the scope was converted.
//
// In a scope for workers, Delete records tok even if a lower token has already deleted the object, unless IfETag is
// set. A worker with a token between the two then can't create the object again.
//
// Errors are those of [Guard.Put], and ErrNotFound if there is nothing to delete. In a shared
// scope, an object that is not fenced is refused as [ErrUnfenced]: adopt it first.
func (g *Guard) Delete(ctx context.Context, tok Token, key string, opts *DeleteOptions) (Result, error) {
	var o DeleteOptions
	if opts != nil {
		o = *opts
	}
	res, err := g.delete(ctx, tok, key, o)
	if OfWorkers(tok) && errors.Is(err, errAlreadyDeleted) && o.IfETag == "" {
		o.Absent = true
		if marked, err := g.delete(ctx, tok, key, o); err != nil {
			return marked, err
		}
	}
	return res, err
}

func (g *Guard) delete(ctx context.Context, tok Token, key string, o DeleteOptions) (Result, error) {
	k := deleteSpec(o)
	if fenceHomeOf(tok) != "" {
		k.bytes = nil
		k.sender = &bodilessSender{do: sendDelete}
	}
	return g.write(ctx, tok, key, k, Body{}, PutOptions{
		Headers: reservedHeaders,
		SSE:     o.SSE, SSEKMSKeyID: o.SSEKMSKeyID, Sequence: o.Sequence, WriteID: o.WriteID, DryRun: o.DryRun, IfETag: o.IfETag, Hook: o.Hook,
		Overtake: o.Overtake,
	})
}

// deleteSpec describes a delete that writes a tombstone.
func deleteSpec(o DeleteOptions) writeSpec {
	return writeSpec{
		op: OpDelete, verb: "delete", outcome: Removed, state: Deleted,
		wants:       proposal{intent: intentDelete, evenAbsent: o.Absent, adopts: o.Adopt},
		bytes:       func(r Record) ([]byte, error) { return reservedBytes("s3fence_tombstone", r), nil },
		uniqueBytes: true,
	}
}

// tombstoneSizes are the minimum and maximum sizes of a tombstone.
var tombstoneSizes = [2]int64{
	int64(len(reservedBytes("s3fence_tombstone", Record{Scope: "s", Number: 1, Sequence: 1}))),
	int64(len(reservedBytes("s3fence_tombstone", Record{Scope: strings.Repeat("s", MaxScope), Number: math.MaxInt64, Sequence: MaxSequence}))),
}

// MayBeTombstone reports whether an object of this size may be a tombstone. A listing without
// metadata does not identify tombstones.
func MayBeTombstone(size int64) bool {
	return (tombstoneSizes[0] <= size && size <= tombstoneSizes[1]) || size < 0
}

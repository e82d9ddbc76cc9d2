package engine

// A tombstone is the small object with which an unconverted scope has replaced a deleted one: see legacy_fence.go. It
// has the delete's fence record. This file recognises tombstones.

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strings"
)

func tombstoneBody(r Record) []byte { return recordJSON("s3fence_tombstone", r) }

func tombstoneSize(r Record) int64 { return int64(len(tombstoneBody(r))) }

var (
	smallestTombstone = tombstoneSize(Record{Scope: "s", Number: 1, Sequence: 1})
	largestTombstone  = tombstoneSize(Record{Scope: strings.Repeat("s", MaxScope), Number: math.MaxInt64, Sequence: MaxSequence})
)

// MayBeTombstone reports whether an object of this size may be a tombstone. A listing without
// metadata does not identify tombstones.
func MayBeTombstone(size int64) bool {
	return (smallestTombstone <= size && size <= largestTombstone) || size < 0
}

// IsTombstone reports whether the object at key is a tombstone, and has no other content.
func (g *Guard) IsTombstone(ctx context.Context, key string) (bool, error) {
	_, found, err := g.headTombstone(ctx, key)
	return found, err
}

// headTombstone is [Guard.IsTombstone], and also returns the object.
func (g *Guard) headTombstone(ctx context.Context, key string) (obj Object, found bool, err error) {
	obj, err = (&call{g: g}).head(ctx, key, HeadOptions{})
	switch {
	case errors.Is(err, ErrNotFound):
		return obj, false, nil
	case err != nil:
		return obj, false, naming("stat", g.store.URL(key), err)
	}
	found, err = g.isTombstone(ctx, key, obj)
	return obj, found, err
}

// ErrUnreadableTombstone is part of the error for an object that has a tombstone's metadata, but whose content the store withholds.
var ErrUnreadableTombstone = errors.New("it may be a tombstone, but can't be read")

// anyTombstone matches the body of any tombstone. An adoption has changed a tombstone's record, but not its body.
var anyTombstone = regexp.MustCompile(
	`^\{"s3fence_tombstone":1,"scope":"[^"]+","issuer":"[0-9a-f]+","token":[0-9]+,"sequence":[0-9]+,"write_id":"[0-9a-f]+"\}\n$`)

// isTombstone is the check that precedes every removal of a tombstone. A client that keeps the metadata may have overwritten
// one with real content, even of the same size. So it reads the body, unless the ETag is the MD5 of a tombstone's.
func (g *Guard) isTombstone(ctx context.Context, key string, obj Object) (bool, error) {
	r, damaged := ParseRecord(obj.Metadata[RecordKey])
	if damaged != nil || r.State != Deleted || !MayBeTombstone(obj.Size) {
		return false, nil //nolint:nilerr // it is no tombstone
	}
	if normalETag(obj.ETag) == fmt.Sprintf("%x", md5.Sum(tombstoneBody(r))) {
		return true, nil
	}

	var body []byte
	err := g.Retry(ctx, func(ctx context.Context) error {
		_, content, err := g.store.Get(ctx, key, ReadOptions{})
		if err != nil {
			return err
		}
		defer content.Close()
		body, err = io.ReadAll(io.LimitReader(content, largestTombstone+1))
		return err
	})
	switch {
	case err == nil, errors.Is(err, ErrNotFound):
		return anyTombstone.Match(body), nil
	case isFinalAnswer(err):
		return false, fmt.Errorf("%s: %w; make it readable, for example by restoring it from the archive: %w", g.store.URL(key), ErrUnreadableTombstone, err)
	}
	return false, fmt.Errorf("find out whether %s is a tombstone: %w", g.store.URL(key), err)
}

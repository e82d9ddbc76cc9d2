package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// This file reads a key's item for programs that don't write the key.

// BlockedUntil returns the time from which no attempt that is open at the store's date now can block a write of key, or zero
// if there is no such attempt. An attempt that is still in progress looks like an interrupted one.
func (s *SharedScope) BlockedUntil(ctx context.Context, key string, now time.Time) (time.Time, error) {
	item, err := s.readItem(ctx, key)
	dead := itemProposal{etag: namesAny}.blockedUntil(item.open)
	if err != nil || dead.IsZero() || dead.Before(now) {
		return time.Time{}, err
	}
	return dead.Add(time.Second), nil // dates have whole seconds
}

// A Deletion is the delete that a key's item records.
type Deletion struct {
	Record Record
	// At is the store's date of the delete, or of the read if the item has none.
	At time.Time
}

// LastDelete returns the delete that stands in for the missing object at key. No token below its number can ever write
// the key. The result is nil if there is an object, if no delete is recorded, or if a write has come between the reads.
func (s *SharedScope) LastDelete(ctx context.Context, key string) (*Deletion, error) {
	if !s.Fence().Covers(s.g.store.URL(key)) { // in a URL scope, the same key in another bucket has the same item
		return nil, nil
	}
	if err := s.verifyCounter(ctx, s.Fence()); err != nil {
		return nil, err
	}
	item, err := s.readItem(ctx, key)
	if err != nil || item.deleted.record == "" {
		return nil, err
	}
	obj, err := (&call{g: s.g}).head(ctx, key, HeadOptions{})
	if !errors.Is(err, ErrNotFound) {
		return nil, err
	}
	// A mark is set before its delete is sent. It counts only if the object was missing while the item stayed the same,
	// and if no open attempt can create the object again.
	now, err := s.readItem(ctx, key)
	creates := func(a itemAttempt) bool { return a.names == namesAbsent && !a.dead.Before(obj.Date) }
	if err != nil || now.version != item.version || slices.ContainsFunc(item.open, creates) {
		return nil, err
	}
	r, _ := ParseRecord(item.deleted.record) // readItem has checked it
	return &Deletion{Record: r, At: cmp.Or(item.deletedAt, obj.Date)}, nil
}

func (s *SharedScope) readItem(ctx context.Context, key string) (keyItem, error) {
	item, err := readItem(ctx, s.table, itemKeyOf(s.Name(), s.id, s.g.store, key))
	if r := refusalOf(err); r != nil {
		r.Key = key
		r.URL = s.g.store.URL(key)
	}
	return item, err
}

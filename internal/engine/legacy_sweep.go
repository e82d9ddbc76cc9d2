package engine

// This file removes the tombstones under the prefixes of a scope that is new or was converted. A scope removes its own
// tombstones, and those of another scope if they count as unfenced.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// OthersMayHaveTombstones reports whether another scope may have left tombstones under the prefix at url, which is in the Guard's
// bucket. Only a named scope can have, so one must show in a sample of the prefix, or have a fence or a sign at the bucket's top level.
// What the caller may not read shows nothing.
func (g *Guard) OthersMayHaveTombstones(ctx context.Context, scope, url string) (bool, error) {
	top, err := g.under(ctx, g.store.URL(""))
	if err != nil {
		return false, err
	}
	sampled := func(ctx context.Context, yield func(string, error) bool) {
		g.records(url)(ctx, func(t *Trace, err error) bool {
			if err != nil {
				return yield("", err)
			}
			return yield(t.Scope, nil)
		})
	}
	fenced := func(ctx context.Context, yield func(string, error) bool) {
		top.listScopes(ctx, "", "scopes", "", scopename.Reserved, yield)
	}
	signed := func(ctx context.Context, yield func(string, error) bool) {
		for sign, err := range top.readSigns(ctx, []string{top.Home()}) {
			if ReasonOf(err) == "" && !yield(sign.Scope, err) { // a damaged sign is reported where it matters
				return
			}
		}
	}
	for name, err := range together(ctx, sampled, fenced, signed) {
		switch _, ofURL := scopename.Bucket(name); {
		case unreachable(err):
		case err != nil:
			return false, fmt.Errorf("look for other scopes under %s: %w", url, err)
		case !ofURL && name != scope:
			return true, nil
		}
	}
	return false, nil
}

// MayRemoveTombstone reports whether the object at key is a tombstone that the scope with the fence f removes.
func (g *Guard) MayRemoveTombstone(ctx context.Context, f *ExclusiveScope, key string) (bool, error) {
	obj, found, err := g.headTombstone(ctx, key)
	if !found {
		return false, err
	}
	return g.mayReplace(ctx, f, key, obj)
}

// mayReplace reports whether the scope with the fence f owns key, and the tombstone obj there is its own or an orphan.
// An orphan still stops the old writers' creates, so mayReplace first waits until the conversion of their scope has outlasted those.
func (g *Guard) mayReplace(ctx context.Context, f *ExclusiveScope, key string, obj Object) (bool, error) {
	by := writer{tok: partialToken(f.Issuer, f.Scope, 0, f.Home()), shared: f.Workers}
	r, _ := ParseRecord(obj.Metadata[RecordKey]) // a tombstone's is intact
	switch {
	case !f.Covers(g.store.URL(key)):
		return false, nil
	case sameCounter(r, recordOf(by.tok)):
		return true, nil
	}
	fences, orphan, err := g.lookUpOrphan(ctx, by, key, obj)
	if !orphan {
		return false, err
	}
	for _, other := range fences {
		if err := g.awaitOthersQuiet(ctx, other.current); err != nil {
			return false, err
		}
	}
	return true, nil
}

// awaitOthersQuiet waits until the Quiet of another scope's fence has passed. f is nil if that scope was left, and its wait is over.
func (g *Guard) awaitOthersQuiet(ctx context.Context, f *ExclusiveScope) error {
	if f == nil || f.Date.After(f.Quiet) {
		return nil
	}
	there, err := g.under(ctx, f.Home())
	if err != nil {
		return err
	}
	h, err := there.holderOf(f.Home(), f.Scope)
	if err != nil {
		return err
	}
	if f, err = h.read(ctx); err != nil { // f may be a minute old
		return err
	}
	return h.awaitDate(ctx, f, f.Quiet)
}

// RemoveTombstone deletes the object at key if it is a tombstone that tok may replace, and reports whether it did. tok is that of an
// exclusive scope's owner, and f is that scope's fence.
func (g *Guard) RemoveTombstone(ctx context.Context, f *ExclusiveScope, tok Token, key string) (removed bool, err error) {
	if errors.Is(g.CheckPath(ctx, key), ErrInvalid) {
		return g.RemoveIdleTombstone(ctx, f, key)
	}
	obj, found, err := g.headTombstone(ctx, key)
	if !found {
		return false, err
	}
	if may, err := g.mayReplace(ctx, f, key, obj); !may {
		return false, err
	}
	return g.deleteTombstone(ctx, tok, key, obj, &bodilessSender{do: sendDelete})
}

// deleteTombstone is a guarded delete. The ETag of the tombstone obj, which no other object can have, confines it to that object.
func (g *Guard) deleteTombstone(ctx context.Context, tok Token, key string, obj Object, s sender) (removed bool, err error) {
	_, err = g.delete(ctx, tok, key, DeleteOptions{Absent: true, IfETag: obj.ETag}, s)
	if errors.Is(err, ErrPreconditionFailed) || ReasonOf(err) == ErrScopeMismatch || ReasonOf(err) == ErrIssuerMismatch {
		return false, nil
	}
	return err == nil, err
}

// RemoveIdleTombstone is [Guard.RemoveTombstone] without a token, for a key that no token of the scope with the fence f can write.
// Its request is like that of [LeftScope.Remove].
func (g *Guard) RemoveIdleTombstone(ctx context.Context, f *ExclusiveScope, key string) (removed bool, err error) {
	return g.removeIf(ctx, key, func(obj Object) (bool, error) {
		if found, err := g.isTombstone(ctx, key, obj); !found {
			return false, err
		}
		return g.mayReplace(ctx, f, key, obj)
	})
}

// RemoveTombstone is [Guard.RemoveTombstone] for a shared scope. Workers may write meanwhile.
//
// If the tombstone is the scope's own, its record and its position move into the key's item, whatever the floor, unless
// the item has a later delete. Another scope's tombstone is older than every token, so the item does not record it. A key
// that the scope refuses to every worker needs no item.
func (s *SharedScope) RemoveTombstone(ctx context.Context, key string) (removed bool, err error) {
	obj, found, err := s.g.headTombstone(ctx, key)
	if !found {
		return false, err
	}

	if !s.admitsKey(ctx, s.Fence(), key) {
		return s.removeRefused(ctx, key)
	}
	if may, err := s.g.mayReplace(ctx, s.Fence(), key, obj); !may {
		return false, err
	}

	r, _ := ParseRecord(obj.Metadata[RecordKey]) // a tombstone's is intact
	remove := &tombstoneSender{bodilessSender: bodilessSender{do: sendDelete}, record: r, position: obj.Metadata[rules.PositionKey]}
	// No object or item gets this token. It passes the floor and the write rule.
	above := partialToken(s.id, s.Name(), workersToken, "")
	return s.g.deleteTombstone(ctx, above, key, obj, remove)
}

// admitsKey reports false for a key that every worker is refused: one that is under none of the prefixes of f, as their own names
// are, or that a store may read as another.
func (s *SharedScope) admitsKey(ctx context.Context, f *ExclusiveScope, key string) bool {
	under := slices.ContainsFunc(f.Owns, func(prefix string) bool { return strings.HasPrefix(s.g.store.URL(key), prefix) })
	return under && !errors.Is(s.g.CheckPath(ctx, key), ErrInvalid) && !errors.Is(s.g.checkOneSpelling(ctx, key), ErrInvalid)
}

// removeRefused removes the tombstone of such a key, once no old writer's create can bring the key back.
func (s *SharedScope) removeRefused(ctx context.Context, key string) (removed bool, err error) {
	f, err := s.holder.read(ctx)
	if err != nil || s.admitsKey(ctx, f, key) { // the scope may have gained a prefix, whose sweep then removes the tombstone
		return false, err
	}
	if err := s.holder.awaitDate(ctx, f, f.Quiet); err != nil {
		return false, err
	}
	return s.g.RemoveIdleTombstone(ctx, f, key)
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

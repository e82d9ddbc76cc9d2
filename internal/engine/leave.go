package engine

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Leave ends a scope permanently. It claims the scope with the highest possible number, so that every
// token is stale, and returns when the requests of its owners can no longer be applied. id is the issuer
// id of its tokens, and home is as for [Guard.ScopeState]. Leave is idempotent: a repeated call waits only
// for the remaining time. Package admin has the whole procedure, which first checks for running jobs.
//
// In an exclusive scope, Leave waits as any new owner does. In a shared scope it waits as a repair does. In an
// unconverted scope it waits 287 seconds, but an old writer that was paused after it read the fence can still
// send one request that has no time limit, such as a create. Errors are those of Claim.
//
// With Options.Owner, the scope's list of owners records the claim. That keeps a repair from reviving
// the scope if its fence is lost. The last number of a numbered scope is always added to that list first,
// and if that fails, the scope is not left.
func (g *Guard) Leave(ctx context.Context, home, scope string, id IssuerID) (*LeftScope, error) {
	last, err := NewToken(id, scope, leftNumber)
	if err != nil {
		return nil, err
	}
	s, err := g.ScopeState(ctx, home, scope)
	if err != nil {
		return nil, err
	}
	h, err := g.holderOf(cmp.Or(home, g.Home()), scope)
	if err != nil {
		return nil, err
	}
	if err := g.keepLastNumber(ctx, h.home(), s.Claim); err != nil {
		return nil, err
	}

	if s.Exclusive != nil {
		private.Field(&last).Home = h.home()
	}
	switch {
	case s.Exclusive == nil:
		err = h.leaveUnconverted(ctx, last)
	case s.Exclusive.Workers:
		err = g.leaveWorkers(ctx, s.Exclusive, last)
	default:
		err = g.leaveExclusive(ctx, last)
	}
	if err != nil {
		return nil, err
	}
	if s.Exclusive != nil && !id.Numbered() { // a numbered scope keeps its signs, so that a successor finds its last number
		h.removeSigns(ctx, s.Exclusive.Owns)
	}
	return &LeftScope{g, last}, nil
}

// leaveExclusive is [Guard.Leave] for an exclusive scope. last has the highest number.
func (g *Guard) leaveExclusive(ctx context.Context, last Token) error {
	res, err := g.Claim(ctx, last, nil)
	if err != nil && !errors.Is(err, ErrReplayed) {
		return err
	}
	if res.Outcome != Claimed { // a rebuild may have ended the scope, and that records no owner
		g.recordOwner(ctx, last, g.readOwners)
	}
	return nil
}

// removeSigns tries to delete the signs of a scope that was left. A leftover sign blocks only callers
// without permission to read the fence, and their error says to delete it.
func (h *holder) removeSigns(ctx context.Context, owns []string) {
	for _, s := range h.signs(owns) {
		var obj Object
		top, err := h.g.under(ctx, scopename.Top(s.Prefix))
		if err == nil {
			obj, err = (&call{g: top}).head(ctx, s.key(), HeadOptions{})
		}
		if err == nil {
			err = top.deleteObserved(ctx, s.key(), obj)
		}
		h.g.log.DebugContext(ctx, "remove a sign", "prefix", s.Prefix, "error", err)
	}
}

// A LeftScope is a scope that [Guard.Leave] has ended. Its owners are gone, so its tombstones are no
// longer needed.
type LeftScope struct {
	g    *Guard
	last Token
}

// Remove sends a DELETE for the object at key if it has a fence record of the scope, and is a tombstone
// or is under the staging prefix. It reports whether it did. A versioned bucket gets a delete marker.
// The objects that an upload stages have no record, so only a lifecycle rule removes those.
//
// The request is conditional on the observed ETag, and expires after 30 seconds. A store that enforces
// neither could also delete an object that a client bypassing s3fence writes to the key at that moment.
func (l *LeftScope) Remove(ctx context.Context, key string) (removed bool, err error) {
	return l.g.removeIf(ctx, key, func(obj Object) (bool, error) { return l.leftover(ctx, key, obj) })
}

// removeIf deletes the object at key without a token, if unwanted reports true for it. It reports whether it did.
func (g *Guard) removeIf(ctx context.Context, key string, unwanted func(Object) (bool, error)) (removed bool, err error) {
	c := call{g: g}
	for sent := false; ; {
		obj, err := c.head(ctx, key, HeadOptions{})
		switch {
		case errors.Is(err, ErrNotFound):
			return sent, nil
		case err != nil:
			return false, err
		}
		if ok, err := unwanted(obj); !ok {
			return false, err
		}
		if err = g.deleteObserved(ctx, key, obj); err == nil {
			return true, nil
		}
		sent = sent || classify(err) == unknown
		if err := c.pause(ctx, err); err != nil {
			return false, naming("remove", g.store.URL(key), err)
		}
	}
}

func (l *LeftScope) leftover(ctx context.Context, key string, obj Object) (bool, error) {
	r, damaged := ParseRecord(obj.Metadata[RecordKey])
	switch ours := damaged == nil && (sameCounter(r, recordOf(l.last)) || ParentScope(r.Scope) == l.last.Scope()); {
	case !ours:
		return false, nil
	case IsOwn(key):
		return strings.Contains(key, OwnPrefix+rules.StagingPrefix), nil
	}
	return l.g.isTombstone(ctx, key, obj)
}

// deleteObserved deletes obj under as many conditions as the store accepts.
func (g *Guard) deleteObserved(ctx context.Context, key string, obj Object) error {
	if !obj.Date.IsZero() {
		for _, etag := range []string{obj.ETag, ""} {
			_, err := g.store.DeleteWithin(ctx, key, DeleteRequest{Limit: observation{date: obj.Date}.timeLimit(g.bounds), ETag: etag})
			if !errors.Is(err, ErrUnsupported) {
				return err
			}
		}
	}
	return g.store.Delete(ctx, key)
}

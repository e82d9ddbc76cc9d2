package prove

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

var exclusiveClaims = []Claim{
	{"new-keys", "In an exclusive scope a claim fences an older owner out of every key, including keys that the newer owner never wrote.",
		"the newer owner claims the scope, then the older one writes to a new key", newKeys},
	{"real-delete", "In an exclusive scope a delete leaves nothing behind, and still an older owner can't bring the object back.",
		"the older owner writes and finishes, the newer one deletes without a wait, then the older one writes", realDelete},
	{"takeover", "In an exclusive scope a newer owner waits until the store rejects every request of an older one that is still in flight.",
		"a delete and a create are held back, the newer owner claims, then both are sent, signed as long ago as they would be after its wait", takeover},
	{"hand-over", "In an exclusive scope an older owner that is alive hands over within seconds, and writes nothing after that.",
		"the newer owner claims while the older one keeps writing", handOver},
	{"owned-keys", "The tokens of an exclusive scope write only under its prefixes.",
		"an owner writes beside the scope's prefix", ownedKeys},
}

// A withholding store can keep requests from arriving, and send them later.
type withholding struct {
	engine.Store
	// on makes the store withhold every request that changes an object other than a fence.
	on bool
	// late holds a function for each withheld request, which sends it as if it had been signed the given
	// duration ago.
	late []func(ago time.Duration) error
}

func earlier(l engine.Limit, ago time.Duration) engine.Limit {
	if !l.IsZero() {
		l.From = l.From.Add(-ago)
	}
	return l
}

// Put implements [engine.Store].
func (w *withholding) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if !w.on || engine.IsOwn(key) || req.Body.Size() > 0 { // a body does not outlive its request
		return w.Store.Put(ctx, key, req)
	}
	w.late = append(w.late, func(ago time.Duration) error {
		req.Body = engine.Bytes(nil)
		req.Condition = req.Condition.Within(earlier(req.Condition.Limit(), ago))
		_, err := w.Store.Put(context.WithoutCancel(ctx), key, req)
		return err
	})
	return engine.PutResult{}, errLost
}

// DeleteWithin implements [engine.Store].
func (w *withholding) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	if !w.on {
		return w.Store.DeleteWithin(ctx, key, req)
	}
	w.late = append(w.late, func(ago time.Duration) error {
		req.Limit = earlier(req.Limit, ago)
		_, err := w.Store.DeleteWithin(context.WithoutCancel(ctx), key, req)
		return err
	})
	return engine.PutResult{}, errLost
}

// inExclusive runs a scenario with two owners of an exclusive scope that owns prefix, below the stage's
// prefix. Neither waits. The older one sends its requests through the withholding store.
func inExclusive(ctx context.Context, s *stage, prefix string, scenario func(old, newer *owner, w *withholding) error) (err error) {
	old, newer, err := s.owners()
	if err != nil {
		return err
	}
	w := &withholding{Store: scratch{s.store}}
	if s.plain {
		return scenario(old, newer, w)
	}
	o := engine.Options{Profile: s.profile, Root: s.folder, Logger: s.log, NoWait: true}
	old.guard = engine.New(w, &o)
	newer.guard = engine.New(scratch{s.store.Store}, &o)
	_, err = old.guard.MakeExclusive(ctx, s.scope, engine.ExclusiveOptions{Issuer: s.issuer, Owns: []string{s.store.URL(s.folder + prefix)}})
	for _, o := range []*owner{old, newer} {
		if err == nil {
			o.tok, err = o.tok.Exclusive(o.guard.Home())
		}
	}
	if err == nil {
		err = scenario(old, newer, w)
	}
	return errors.Join(err, old.guard.Release(ctx), newer.guard.Release(ctx))
}

func newKeys(ctx context.Context, s *stage) error {
	return inExclusive(ctx, s, "", func(old, newer *owner, _ *withholding) error {
		err := newer.claim(ctx)
		if err == nil {
			err = refused(old.put(ctx, "late", 1), engine.ErrStale)
		}
		if err == nil {
			err = s.gone(ctx, old.key())
		}
		return err
	})
}

func realDelete(ctx context.Context, s *stage) error {
	return inExclusive(ctx, s, "", func(old, newer *owner, _ *withholding) error {
		err := errors.Join(old.put(ctx, "old", 1), old.guard.Release(ctx))
		if err == nil {
			err = newer.remove(ctx)
		}
		if errors.Is(err, engine.ErrLeaseHeld) {
			return broken("the newer owner has to wait: %w", err)
		}
		if err == nil {
			err = refused(old.put(ctx, "back", 2), engine.ErrStale)
		}
		if err == nil {
			err = s.gone(ctx, old.key())
		}
		return err
	})
}

func takeover(ctx context.Context, s *stage) error {
	marker := s.folder + "_SUCCESS"
	return inExclusive(ctx, s, "", func(old, newer *owner, w *withholding) error {
		if err := old.put(ctx, "old", 1); err != nil {
			return err
		}
		if s.plain {
			return refused(newer.put(ctx, "newer", 1), engine.ErrLeaseHeld)
		}
		// Another process of the older owner, which makes one attempt at each write. Its warning of the
		// requests that are held back would concern no real scope.
		dying := engine.New(w, &engine.Options{Profile: s.profile, Root: s.folder, Logger: slog.New(slog.DiscardHandler), MaxAttempts: 1})
		w.on = true
		_, derr := dying.Delete(ctx, old.tok, old.key(), &engine.DeleteOptions{Sequence: 2})
		_, perr := dying.Put(ctx, old.tok, marker, engine.Bytes(nil), nil)
		if err := errors.Join(dying.Release(ctx), old.guard.Release(ctx)); err != nil || len(w.late) != 2 {
			return errors.Join(errors.New("two requests could not be held back"), err, derr, perr)
		}
		err := newer.claim(ctx)
		r, ok := errors.AsType[*engine.Refusal](err)
		if !ok || r.Reason != engine.ErrLeaseHeld {
			return refused(err, engine.ErrLeaseHeld)
		}
		scope, err := newer.guard.ExclusiveScope(ctx, newer.tok.Home(), s.scope)
		if err != nil {
			return err
		}
		for _, send := range w.late {
			switch err := send(r.PossibleFrom.Sub(scope.Date)); {
			case err == nil:
				return broken("the store accepted a request of the older owner after the wait")
			case !errors.Is(err, engine.ErrExpired):
				return err
			}
		}
		return errors.Join(newer.holds(ctx, "old", 1), s.gone(ctx, marker))
	})
}

func handOver(ctx context.Context, s *stage) error {
	const timeout = 20 * time.Second // less than a permit lasts
	return inExclusive(ctx, s, "", func(old, newer *owner, _ *withholding) error {
		sequence := int64(1)
		for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
			if err := old.put(ctx, "old", sequence); err != nil && (sequence == 1 || !errors.Is(err, engine.ErrStale)) {
				return err
			}
			sequence++
			err := newer.claim(ctx)
			if err == nil {
				break
			}
			if !errors.Is(err, engine.ErrLeaseHeld) {
				return err
			}
			if time.Since(begun) > timeout {
				return broken("the older owner has not handed over after %s: %w", timeout, err)
			}
		}
		if err := newer.remove(ctx); err != nil { // so that only the fence refuses the older owner
			return err
		}
		return refused(old.put(ctx, "late", sequence), engine.ErrStale)
	})
}

func ownedKeys(ctx context.Context, s *stage) error {
	return inExclusive(ctx, s, "owned/", func(o, _ *owner, _ *withholding) error {
		if err := refused(o.put(ctx, "beside", 1), engine.ErrScopeMismatch); err != nil {
			return err
		}
		return s.gone(ctx, o.key())
	})
}

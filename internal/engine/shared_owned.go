package engine

import (
	"context"
	"errors"
	"fmt"
)

// checkUnowned refuses a worker's write that would adopt an object of an exclusive scope. Such an object needs no
// fence record, so only the scopes' fences show that it is taken. A write with a hook is a worker's.
func (w *write) checkUnowned(ctx context.Context, seen observation) error {
	if w.opts.Hook == nil || !seen.exists || seen.record != "" {
		return nil
	}
	owner, err := w.g.exclusiveOwner(ctx, w.res.URL)
	if err != nil {
		return fmt.Errorf("check that no exclusive scope owns the object: %w", err)
	}
	if owner == nil {
		return nil
	}
	prefix, _ := overlap(owner.Owns, []string{w.res.URL + "/"})
	return &Refusal{
		Reason: ErrScopeMismatch, Key: w.key, URL: w.res.URL, Offered: w.res.Record,
		Detail: "an exclusive scope owns " + prefix + ", so a worker can't adopt the object; write to a key outside that prefix",
	}
}

// exclusiveOwner returns the exclusive scope that owns the object at url, or nil. A writer's role needs no
// permission to read other fences, so the places that it may not read are skipped.
func (g *Guard) exclusiveOwner(ctx context.Context, url string) (*ExclusiveScope, error) {
	s := search{g: g, home: g.Home(), urls: []string{url + "/"}, counts: intactOverlap}
	for _, find := range []finder[*ExclusiveScope]{s.underRoot, s.atTops} {
		for f, err := range together(ctx, find) {
			switch {
			case errors.Is(err, ErrDenied):
			case err != nil:
				return nil, err
			case f.Covers(url) && !f.gaveBack():
				return f, nil
			}
		}
	}
	return nil, nil
}

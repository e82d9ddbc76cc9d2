package engine

import (
	"context"
	"strings"
	"time"
)

// OwnedSince returns a time, by the store's clock, at which the scope of the fence f had already had an owner. It
// is at most a second after the first claim that the scope's list of owners has recorded (see Options.Owner). It
// is zero if the list has none, or if f is not in the store of the Guard's root.
func (g *Guard) OwnedSince(ctx context.Context, f *ExclusiveScope) (time.Time, error) {
	fence, ok := strings.CutPrefix(f.URL, g.rootGuard.store.URL(""))
	if !ok {
		return time.Time{}, nil
	}
	key := ScopeKey(strings.TrimSuffix(fence, ScopeFenceKey("", f.Scope)), "claims", f.Scope)
	list, err := g.loadOwners(ctx, key, f.Scope)
	if err != nil {
		return time.Time{}, err
	}
	first := list.firstStart()
	if first.IsZero() {
		return first, nil
	}
	// The list has whole seconds. The time of its last write, which only a listing has exactly, may be earlier.
	since := first.Add(time.Second)
	for info, err := range g.rootGuard.Walk(ctx, key, &WalkOptions{Own: true, Listed: true, NoMetadata: true}) {
		if err == nil && info.Key == key && !info.LastModified.Before(first) && info.LastModified.Before(since) {
			since = info.LastModified
		}
		break
	}
	return since, nil
}

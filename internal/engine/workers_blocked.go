package engine

import (
	"context"
	"time"
)

// BlockedUntil reads the item of a key in a scope for workers. It returns the time from which no attempt that is open at
// the store's date now can block a write, or zero if there is no such attempt. An attempt that is still in progress
// looks like an interrupted one.
func BlockedUntil(ctx context.Context, table WorkerTable, scope string, id IssuerID, key string, now time.Time) (time.Time, error) {
	attributes, err := table.GetItem(ctx, itemKeyOf(partialToken(id, scope, 0, ""), key))
	if err != nil {
		return time.Time{}, err
	}
	item, err := parseKeyItem(attributes)
	dead := itemProposal{etag: namesAny}.blockedUntil(item.open)
	if err != nil || dead.IsZero() || dead.Before(now) {
		return time.Time{}, err
	}
	return dead.Add(time.Second), nil // dates have whole seconds
}

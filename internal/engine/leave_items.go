package engine

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// RemoveItems deletes the key items of a shared scope from table, and returns how many there were. It first waits
// until none of their attempts can be applied.
func (l *LeftScope) RemoveItems(ctx context.Context, table WorkerTable) (removed int64, err error) {
	prefix := itemPrefix(l.last.Scope(), l.last.Issuer())
	var dead time.Time
	for stored, err := range table.Items(ctx, prefix) {
		if err != nil {
			return 0, err
		}
		item, _ := parseKeyItem(stored.Attributes) // a damaged item admits no writer
		for _, a := range item.open {
			if a.dead.After(dead) {
				dead = a.dead
			}
		}
	}
	h, err := l.g.holderOf(l.last.Home(), l.last.Scope())
	if err == nil {
		err = h.awaitDate(ctx, h.last(), dead)
	}
	if err != nil {
		return 0, err
	}
	remove := func(ctx context.Context, _ int, item Item) error { return table.DeleteItem(ctx, item.Key) }
	for failed, err := range pool.Run(ctx, 0, table.Items(ctx, prefix), func() bool { return true }, remove) {
		if err := cmp.Or(err, failed); err != nil {
			return removed, fmt.Errorf("remove the key items of scope %s: %w", l.last.Scope(), err)
		}
		removed++
	}
	return removed, nil
}

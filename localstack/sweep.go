package localstack

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gofrs/flock"
)

// sweep cleans up after dead processes. Only Open calls it, under openLock.
//
// Nothing is unlinked here before a committed garbage row names it. A COMMIT whose failure left
// its outcome unknown is settled by the next transaction that commits, this one at the latest.
func (l *Local) sweep(ctx context.Context) error {
	living := map[string]bool{l.id: true}
	locks, err := os.ReadDir(filepath.Join(l.dir, procsDir))
	if err != nil {
		return err
	}
	for _, e := range locks {
		id, ok := strings.CutSuffix(e.Name(), ".lock")
		if !ok || living[id] {
			continue
		}
		lock := flock.New(l.lockPath(id))
		if got, err := lock.TryLock(); err != nil || !got {
			living[id] = true
			continue
		}
		// Remove the lock file last. If the sweep fails earlier, the next one finds dead
		// processes by the names of their bodies.
		defer func() {
			_ = lock.Close()
			_ = os.Remove(lock.Path())
		}()
	}

	// List after checking the locks: a process that was found dead can't write any more.
	arrived, err := l.blobs.listIncoming()
	if err != nil {
		return err
	}
	var committed, garbage []string
	err = l.write(ctx, func(ctx context.Context, tx *sql.Conn) error {
		for _, name := range arrived {
			if living[name[:procIDLen]] {
				continue
			}
			var named bool
			if err := tx.QueryRowContext(ctx,
				"SELECT EXISTS (SELECT 1 FROM objects WHERE blob = ?1) OR EXISTS (SELECT 1 FROM parts WHERE blob = ?1)", name).Scan(&named); err != nil {
				return err
			}
			if named {
				committed = append(committed, name)
			} else if _, err := tx.ExecContext(ctx, "INSERT OR IGNORE INTO garbage VALUES (?)", name); err != nil {
				return err
			}
		}
		rows, err := tx.QueryContext(ctx, "SELECT blob FROM garbage")
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			var name string
			if err := rows.Scan(&name); err != nil {
				return err
			}
			garbage = append(garbage, name)
		}
		return rows.Err()
	})
	if err != nil {
		return err
	}
	for _, name := range committed {
		if err := l.blobs.settle(name); err != nil {
			return err
		}
	}
	for _, name := range garbage {
		if err := l.blobs.remove(name); err != nil {
			return err
		}
	}
	return l.forget(ctx, garbage)
}

// discard unlinks bodies that the last transaction put into garbage. Readers that have one open
// keep it. The rows are deleted in batches, since each batch must sync first. The next Open
// deletes any that remain.
func (l *Local) discard(ctx context.Context, names ...string) {
	// If a body can't be unlinked, its row stays and the next Open retries.
	names = slices.DeleteFunc(names, func(name string) bool { return l.blobs.remove(name) != nil })
	l.mu.Lock()
	l.removed = append(l.removed, names...)
	var batch []string
	if len(l.removed) >= flushAt {
		batch = l.removed
		l.removed = nil
	}
	l.mu.Unlock()
	_ = l.forget(ctx, batch)
}

// forget deletes the garbage rows of bodies that were unlinked.
func (l *Local) forget(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := l.blobs.syncRemoved(names); err != nil {
		return err
	}
	return l.write(ctx, func(ctx context.Context, tx *sql.Conn) error {
		for _, name := range names {
			if _, err := tx.ExecContext(ctx, "DELETE FROM garbage WHERE blob = ?", name); err != nil {
				return err
			}
		}
		return nil
	})
}

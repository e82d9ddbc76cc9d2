package localstack

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// forWorkers keeps the embedded field unexported.
type forWorkers = private.Value[engine.WorkerTable] //nolint:unused // private.Field reaches it

// A workerTable is the [engine.WorkerTable] of the embedded issuer.
type workerTable struct{ *Local }

// ReadCounter implements [engine.WorkerTable].
func (t workerTable) ReadCounter(ctx context.Context, scope string) (issuer.Counter, error) {
	c, err := t.peek(ctx, scope, wholeCounter)
	switch {
	case err != nil:
		return issuer.Counter{}, fmt.Errorf("read the counter of scope %q: %w", scope, err)
	case c == nil:
		return issuer.Counter{}, issuer.NoCounter("local", scope)
	}
	return *c, nil
}

// ForURLScope implements [engine.WorkerTable]. It follows the scope's counter into the bucket, where that of a job is.
func (t workerTable) ForURLScope(ctx context.Context, bucket engine.Store, scope string) (guard.Issuer, error) {
	p, _, err := issuer.ReadPointer(ctx, bucket, scope)
	if err != nil || p != nil {
		return nil, err
	}
	return issuer.NewS3(bucket, ""), nil
}

// CreateAtFirstUse implements [engine.ScopeCreator].
func (t workerTable) CreateAtFirstUse(ctx context.Context, g *engine.Guard, scope, url string) error {
	_, err := issuer.InitShared(ctx, g, t.Local, scope, issuer.SharedOptions{Owns: []string{url}, FirstUse: true})
	if _, ofURL := scopename.Bucket(scope); !ofURL && engine.ReasonOf(err) != "" {
		err = fmt.Errorf("%w; an unknown name would own the whole bucket, so use s3fence init --workers --scope %s PREFIX... to give it its prefixes", err, scope)
	}
	return err
}

// LastIssued implements [engine.WorkerTable].
func (t workerTable) LastIssued(ctx context.Context, held guard.Record) (int64, error) {
	_, last, err := t.Peek(ctx, held.Scope)
	return last, err
}

// ForgetEvent implements [engine.WorkerTable].
func (t workerTable) ForgetEvent(ctx context.Context, tok guard.Token, event string) error {
	return t.count(ctx, tok.Scope(), func(ctx context.Context, tx *sql.Conn, _ guard.IssuerID) error {
		_, err := tx.ExecContext(ctx, "DELETE FROM events WHERE scope = ? AND event = ? AND token = ?", tok.Scope(), []byte(event), tok.String())
		return err
	})
}

// itemSchema is applied at the first use of a key item, not by [Open], so that a directory without shared scopes
// keeps its format. Items never expire here.
const itemSchema = `
CREATE TABLE IF NOT EXISTS items (
	scope      TEXT NOT NULL,
	name       TEXT NOT NULL,
	attributes TEXT NOT NULL, -- JSON
	PRIMARY KEY (scope, name)
) STRICT, WITHOUT ROWID`

// withItems runs fn in a transaction in which the table of items exists.
func (t workerTable) withItems(ctx context.Context, key engine.ItemKey, fn func(context.Context, *sql.Conn) error) error {
	err := t.count(ctx, key.Scope, func(ctx context.Context, tx *sql.Conn, _ guard.IssuerID) error {
		if _, err := tx.ExecContext(ctx, itemSchema); err != nil {
			return err
		}
		return fn(ctx, tx)
	})
	if err != nil {
		return fmt.Errorf("use the key items in %s: %w", t.dir, err)
	}
	return nil
}

func readItem(ctx context.Context, tx *sql.Conn, key engine.ItemKey) (engine.ItemAttributes, error) {
	attributes := make(engine.ItemAttributes)
	var text []byte
	switch err := tx.QueryRowContext(ctx, "SELECT attributes FROM items WHERE scope = ? AND name = ?", key.Scope, key.Name).Scan(&text); {
	case errors.Is(err, sql.ErrNoRows):
		return attributes, nil
	case err != nil:
		return nil, err
	}
	return attributes, json.Unmarshal(text, &attributes)
}

func writeItem(ctx context.Context, tx *sql.Conn, key engine.ItemKey, attributes engine.ItemAttributes) error {
	text, err := json.Marshal(attributes)
	if err == nil {
		_, err = tx.ExecContext(ctx, "INSERT OR REPLACE INTO items VALUES (?, ?, ?)", key.Scope, key.Name, string(text))
	}
	return err
}

// GetItem implements [engine.WorkerTable].
func (t workerTable) GetItem(ctx context.Context, key engine.ItemKey) (attributes engine.ItemAttributes, err error) {
	err = t.withItems(ctx, key, func(ctx context.Context, tx *sql.Conn) (err error) {
		attributes, err = readItem(ctx, tx, key)
		return err
	})
	return attributes, err
}

// SwapItem implements [engine.WorkerTable].
func (t workerTable) SwapItem(ctx context.Context, key engine.ItemKey, change engine.ItemChange) (swapped bool, err error) {
	err = t.withItems(ctx, key, func(ctx context.Context, tx *sql.Conn) error {
		attributes, err := readItem(ctx, tx, key)
		if swapped = err == nil && change.Apply(attributes); !swapped {
			return err
		}
		return writeItem(ctx, tx, key, attributes)
	})
	return swapped && err == nil, err
}

// RemoveAttribute implements [engine.WorkerTable].
func (t workerTable) RemoveAttribute(ctx context.Context, key engine.ItemKey, name string) error {
	return t.withItems(ctx, key, func(ctx context.Context, tx *sql.Conn) error {
		attributes, err := readItem(ctx, tx, key)
		if _, has := attributes[name]; !has {
			return err
		}
		delete(attributes, name)
		return writeItem(ctx, tx, key, attributes)
	})
}

// Items implements [engine.WorkerTable]. It reads them all before it yields one, so that the caller can delete them.
func (t workerTable) Items(ctx context.Context, prefix engine.ItemKey) iter.Seq2[engine.Item, error] {
	return func(yield func(engine.Item, error) bool) {
		var items []engine.Item
		err := t.withItems(ctx, prefix, func(ctx context.Context, tx *sql.Conn) (err error) {
			items, err = readItems(ctx, tx, prefix)
			return err
		})
		if err != nil {
			yield(engine.Item{}, err)
			return
		}
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}

func readItems(ctx context.Context, tx *sql.Conn, prefix engine.ItemKey) (items []engine.Item, err error) {
	rows, err := tx.QueryContext(ctx, "SELECT name, attributes FROM items WHERE scope = ? AND instr(name, ?) = 1", prefix.Scope, prefix.Name)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		item := engine.Item{Key: prefix}
		var text []byte
		if err := rows.Scan(&item.Key.Name, &text); err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &item.Attributes); err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, rows.Err()
}

// DeleteItem implements [engine.WorkerTable].
func (t workerTable) DeleteItem(ctx context.Context, key engine.ItemKey) error {
	return t.withItems(ctx, key, func(ctx context.Context, tx *sql.Conn) error {
		_, err := tx.ExecContext(ctx, "DELETE FROM items WHERE scope = ? AND name = ?", key.Scope, key.Name)
		return err
	})
}

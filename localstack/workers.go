package localstack

import (
	"context"
	"database/sql"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// forWorkers keeps the embedded field unexported.
type forWorkers = front.Private[engine.WorkerTable] //nolint:unused // front.Field reaches it

// A workerTable is the [engine.WorkerTable] of the embedded issuer.
type workerTable struct{ *Local }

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

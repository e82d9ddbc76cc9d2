package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// checkRollback returns an error if a write, which has ended with res and refusal, was refused only because the counter
// was rolled back. The key's number is then not that of a newer event, so the write must not count as [Superseded].
//
// Later events and a repair raise the counter past the key's number, after which nothing shows the rollback. So the
// event's token is forgotten, and the next delivery takes a new one.
func (j *Job) checkRollback(ctx context.Context, key string, res engine.Result, refusal error) error {
	r, ok := ownRefusal(res, refusal)
	if !ok || !byNumberOfKey(r) {
		return nil
	}
	held := *r.Held
	last, err := j.w.lastIssued(ctx, held)
	if err != nil {
		return fmt.Errorf("check whether a newer job has written %s: %w", res.URL, err)
	}
	switch {
	case held.Number > last:
		err = j.w.counterWentBack(ctx, r.Offered.Scope, r.Offered.Number, res.URL, held.Number)
	case held.Number == r.Offered.Number && !j.isOwnWriteID(key, held.WriteID):
		err = &guard.Refusal{
			Reason: guard.ErrReplayed, Key: key, URL: res.URL, Offered: r.Offered, Held: r.Held,
			Detail: "that write is not this job's, so the counter may have been rolled back; a retry takes a new token",
		}
	default:
		return nil
	}
	if j.forget != nil && j.eventToken.Number() <= last { // a higher token is from before the rollback, and keeps its order
		err = errors.Join(err, j.forget(ctx))
	}
	return err
}

// lastIssued is [engine.WorkerTable.LastIssued] for the worker's counter.
func (w *Worker) lastIssued(ctx context.Context, held guard.Record) (int64, error) {
	s, err := w.open(ctx)
	if err != nil {
		return 0, err
	}
	return s.LastIssued(ctx, held)
}

// byNumberOfKey reports whether r is due to a number of the write's counter that is not below the write's own.
func byNumberOfKey(r *guard.Refusal) bool {
	byNumber := r.Reason == guard.ErrStale || r.Reason == guard.ErrReplayed
	return byNumber && r.Claim == nil && r.Held != nil && r.Held.Number >= r.Offered.Number
}

// counterWentBack returns the error for a rolled-back counter: the number that it has issued is not above the one
// that holder already had. The worker then takes no more tokens until the scope is repaired.
func (w *Worker) counterWentBack(ctx context.Context, scope string, issued int64, holder string, number int64) error {
	refusal := &guard.Refusal{
		Reason: guard.ErrIssuerRefuses, URL: "scope " + scope,
		Detail: fmt.Sprintf("it issued %d, but %s already had %d: its counter was rolled back; stop the consumers, and reconcile the scope",
			issued, holder, number),
		Cures: []guard.Cure{{Kind: engine.CureReconcile, Scope: scope}},
	}
	if s, err := w.open(ctx); err == nil {
		s.NoteRollback(refusal)
	}
	return refusal
}

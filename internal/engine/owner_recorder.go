package engine

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// recordOwner adds the Guard's owner to the list, after tok has claimed its scope. The claim
// stands whether or not that works.
func (g *Guard) recordOwner(ctx context.Context, tok Token, read ownersReader) {
	if g.owner == (Owner{}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownersTimeout)
	defer cancel()
	key, err := g.ownersKey(tok.Home(), tok.Scope())
	if run, ok := g.runs.Load(tok.Scope()); err == nil && ok {
		err = run.(*RunRecorder).begin(ctx, g, key, tok, read)
	} else if err == nil {
		_, err = g.addOwner(ctx, key, tok, newOwnerJSON(tok, g.owner), read)
	}
	if err == nil {
		return
	}
	level := slog.LevelInfo // a role that may only write the fence would warn at every claim
	if g.owner.Label != "" {
		level = slog.LevelWarn
	}
	g.log.Log(ctx, level, "the scope is claimed, but its owner was not recorded", "url", g.rootGuard.store.URL(key), "error", err)
}

// A RunRecorder records one run in its scope's list of owners. It is safe for concurrent use.
type RunRecorder struct {
	// Resumable lets [Guard.ResumedRun] replace the run's result. Set it before the claim.
	Resumable bool

	scope string

	busy gate   // locks the fields below
	g    *Guard // nil until the run has claimed the scope
	key  string
	tok  Token
	// unlisted is set if the claim could not add the run to the list.
	unlisted bool
	// written is the list as the claim has left it, which saves a read at the end.
	written *ownersVersion
	// ended is the local time of the first call of End, which is before the run's release.
	ended time.Time
}

// NewRunRecorder returns the recorder of a run that has not claimed its scope yet.
func NewRunRecorder(scope string) *RunRecorder {
	return &RunRecorder{scope: scope, busy: make(gate, 1)}
}

// ResumedRun returns the recorder of a process that continues a run, with the token of an earlier process. It records
// nothing unless that run was resumable, because the process may have been only one step of it.
func (g *Guard) ResumedRun(tok Token) (*RunRecorder, error) {
	key, err := g.ownersKey(tok.Home(), tok.Scope())
	return &RunRecorder{Resumable: true, scope: tok.Scope(), busy: make(gate, 1), g: g, key: key, tok: tok}, err
}

// Watch makes a claim of the exclusive scope through g the start of the run.
func (r *RunRecorder) Watch(g *Guard) { g.runs.Store(r.scope, r) }

// begin adds the run to the list, after g has raised the fence to tok.
func (r *RunRecorder) begin(ctx context.Context, g *Guard, key string, tok Token, read ownersReader) error {
	unlock, err := r.busy.lock(context.WithoutCancel(ctx)) // an interrupted run must still record its end
	if err != nil {
		return err
	}
	defer unlock()
	r.g = g
	r.key = key
	r.tok = tok
	r.written, err = g.addOwner(ctx, key, tok, r.entry(), read)
	r.unlisted = err != nil
	return err
}

func (r *RunRecorder) entry() ownerJSON {
	me := newOwnerJSON(r.tok, r.g.owner)
	me.Run = true
	me.Resumable = r.Resumable
	return me
}

// End records the result in the run's own entry, usually with one conditional PUT. It does nothing if the run never
// raised the fence. It continues after the end of ctx, for five seconds, and then waits for the response to a PUT
// as [Store.Drain] does.
func (r *RunRecorder) End(ctx context.Context, result RunResult) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ownersTimeout)
	defer cancel()
	unlock, err := r.busy.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if r.g == nil {
		return nil
	}
	if r.ended.IsZero() {
		r.ended = time.Now()
	}
	cached := r.written
	r.written = nil
	if cached != nil && cached.keepsTime() && r.swapEnd(ctx, cached, result) == nil {
		return nil
	}
	err = r.g.Retry(ctx, func(ctx context.Context) error {
		v, err := r.g.ownersToReplace(ctx, r.key, r.g.readOwners)
		if err != nil {
			return err
		}
		return r.swapEnd(ctx, v, result)
	})
	if err != nil {
		r.g.rootGuard.store.Drain(context.WithoutCancel(ctx)) // the concurrent release may have drained the store already
		return fmt.Errorf("write %s: %w", r.g.rootGuard.store.URL(r.key), err)
	}
	return nil
}

// swapEnd makes one attempt to replace v with a list that has the result.
func (r *RunRecorder) swapEnd(ctx context.Context, v *ownersVersion, result RunResult) error {
	now := v.dateAt(r.ended)
	if r.unlisted && v.list.index(r.tok) < 0 {
		me := r.entry()
		me.Start = now
		v.list.insert(r.tok, me)
	}
	// The entry is gone if the list was deleted or has overflowed. If it has lost its mark, a newer owner that records
	// no results has rewritten the list, and the scope's result must stay unknown.
	i := v.list.index(r.tok)
	if i < 0 || !v.list.Owners[i].Run || v.list.Owners[i].Resumable != r.Resumable {
		return nil
	}
	v.list.end(i, result, now)
	_, err := r.g.swapOwners(ctx, r.key, v)
	return err
}

// end sets the result of the run at index i.
func (l *ownersJSON) end(i int, result RunResult, now time.Time) {
	me := &l.Owners[i]
	me.End = now
	me.Result = result.Outcome
	me.Exit = result.Exit
	switch {
	case result.Outcome != RunSucceeded:
	case i > 0 && l.Owners[i-1].Start.Before(now): // the run has not noticed its successor, which may have undone its work
		me.Result = RunReplaced
	case now.After(l.LastSuccess):
		l.LastSuccess = now
	}
}

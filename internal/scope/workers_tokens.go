package scope

// This file takes the tokens of a scope for workers.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
)

// OpenWorkers is a scope for workers that a Guard has joined. It implements [front.WorkerTokens].
type OpenWorkers struct {
	// Table has the scope's key items.
	Table engine.WorkerTable
	// Counter issues the tokens, without the checks of [OpenWorkers.Issue].
	Counter issuer.ExclusiveIssuer

	g      *engine.Guard
	joined *engine.ExclusiveScope
	events engine.EventIssuer
	// refused is set once the counter has refused a token. The scope may have been left, or moved to another table.
	refused atomic.Bool
	// rollback is set once this process has seen that the counter was rolled back.
	rollback atomic.Pointer[rollback]
}

// A rollback is the refusal of every token until a repair changes the floor. Other processes may advance the counter
// meanwhile, but that does not show that it has passed every number that it had issued.
type rollback struct {
	refusal error
	floor   int64
}

// JoinWorkers lets g write in the scope for workers whose fence is f. at is that scope's site. It refuses any other
// kind of scope, and one that is unfinished or was left.
func JoinWorkers(ctx context.Context, at site.Site, g *engine.Guard, f *engine.ExclusiveScope) (*OpenWorkers, error) {
	switch {
	case engine.IsLeft(f.Claim()):
		return nil, engine.CheckLeft(f.Claim())
	case !f.Workers:
		return nil, engine.RefuseWorkers(f.Owns[0])
	case f.Number == 0:
		return nil, unfinished(f)
	}
	if p, err := at.ReadPointer(ctx); err != nil {
		return nil, err
	} else if p == nil || !p.Workers || p.Issuer != f.Issuer {
		return nil, lostPointer(f.Scope, f.Owns[0])
	}
	counter, err := at.Issuer(ctx)
	if err != nil {
		return nil, err
	}
	o := &OpenWorkers{Table: private.Lookup[engine.WorkerTable](counter), Counter: counter, g: g, joined: f}
	if o.events, _ = counter.(engine.EventIssuer); o.events == nil || o.Table == nil {
		return nil, fmt.Errorf("%w: the issuer of scope %s is not a DynamoDB table", engine.ErrUnsupported, f.Scope)
	}
	g.JoinWorkers(f.Scope, o.Table)
	return o, nil
}

// inherit keeps the rollback that previous has seen, unless the scope was repaired or replaced since.
func (o *OpenWorkers) inherit(previous *OpenWorkers) {
	r := previous.rollback.Load()
	if r != nil && previous.joined.Scope == o.joined.Scope && r.floor == o.joined.Number {
		o.rollback.Store(r)
	}
}

// NoteRollback implements [front.WorkerTokens].
func (o *OpenWorkers) NoteRollback(refusal error) {
	o.rollback.CompareAndSwap(nil, &rollback{refusal, o.fence().Number})
	o.refused.Store(true)
}

// fence returns the scope's fence as the Guard has last read it.
func (o *OpenWorkers) fence() *engine.ExclusiveScope {
	if f := o.g.KnownFence(o.joined.Scope); f != nil {
		return f
	}
	return o.joined
}

// Issue takes a new token.
func (o *OpenWorkers) Issue(ctx context.Context) (engine.Token, error) {
	return o.take(ctx, func(ctx context.Context, _ int64) (engine.Token, error) {
		return o.events.Issue(ctx, o.joined.Scope)
	})
}

// Next returns the token that [OpenWorkers.Issue] would take now, for a dry run.
func (o *OpenWorkers) Next(ctx context.Context) (engine.Token, error) {
	f := o.fence()
	id, last, err := o.Counter.Peek(ctx, f.Scope)
	if err != nil {
		return engine.Token{}, err
	}
	tok, err := engine.NewToken(id, f.Scope, last+1)
	if err != nil {
		return engine.Token{}, err
	}
	return tok, checkIssued(f, tok)
}

// eventPrefix begins the id under which an event's token is recorded. It is part of the stored format.
const eventPrefix = "1 "

// IssueFor implements [front.WorkerTokens]. An event from before a repair counts as new, because the floor would refuse
// its token for ever.
func (o *OpenWorkers) IssueFor(ctx context.Context, event string) (tok engine.Token, forget func(context.Context) error, err error) {
	scope := o.joined.Scope
	recorded := eventPrefix + event
	tok, err = o.take(ctx, func(ctx context.Context, floor int64) (engine.Token, error) {
		if err := issuer.CheckEvent(scope, event); err != nil {
			return engine.Token{}, err
		}
		tok, err := o.events.IssueFor(ctx, scope, recorded)
		if err != nil || tok.Number() >= floor {
			return tok, err
		}
		if err := o.Table.ForgetEvent(ctx, tok, recorded); err != nil {
			return engine.Token{}, err
		}
		return o.events.IssueFor(ctx, scope, recorded)
	})
	return tok, func(ctx context.Context) error { return o.Table.ForgetEvent(ctx, tok, recorded) }, err
}

// LastIssued is that of the scope's table.
func (o *OpenWorkers) LastIssued(ctx context.Context, held engine.Record) (int64, error) {
	return o.Table.LastIssued(ctx, held)
}

// take reports a token to the Guard's observer, and checks it against a fence that was read before it was issued. issue
// gets that fence's floor.
func (o *OpenWorkers) take(ctx context.Context, issue func(context.Context, int64) (engine.Token, error)) (tok engine.Token, err error) {
	f := o.fence()
	ctx, ended := o.g.Observe(ctx, engine.Operation{Op: engine.OpIssue, Scope: f.Scope})
	defer func() {
		ended(engine.Completion{Outcome: engine.Issued, Token: tok, Err: err})
		if errors.Is(err, engine.ErrRolledBack) {
			o.NoteRollback(err)
		}
		if errors.Is(err, engine.ErrIssuerRefuses) {
			o.refused.Store(true)
		}
	}()
	if r := o.rollback.Load(); r != nil {
		return engine.Token{}, r.refusal
	}
	if tok, err = issue(ctx, f.Number); err != nil {
		return tok, err
	}
	if err := checkIssued(f, tok); err != nil {
		return engine.Token{}, err
	}
	return tok, nil
}

// checkIssued refuses a new token that the fence f would not admit.
func checkIssued(f *engine.ExclusiveScope, tok engine.Token) error {
	var problem string
	switch {
	case !engine.OfWorkers(tok) || tok.Issuer() != f.Issuer:
		problem = "its counter was replaced"
	case tok.Number() < f.Number:
		problem = fmt.Sprintf("its counter was rolled back: it issued %d, but had reached %d", tok.Number(), f.Number)
	default:
		return nil
	}
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: f.Owns[0], Detail: problem, Cures: []engine.Cure{{Kind: engine.CureReconcile, Scope: f.Scope}},
	}
}

package localstack

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

var (
	_ issuer.ExclusiveIssuer = (*Local)(nil)
)

// Issue implements [guard.Issuer]: it takes the next number of scope, durably.
// A scope that has no counter gets that of a shared scope, with a fresh issuer id.
//
// It returns [guard.ErrIssuerRefuses] if the counter has reached 2^63-1 or was tampered with, and
// [guard.ErrInvalid] for an invalid scope. After any other error, including a cancelled context, the
// numbers have a gap at worst. For an exclusive scope, see [issuer.ExclusiveIssuer].
func (l *Local) Issue(ctx context.Context, scope string) (guard.Token, error) {
	return l.issue(ctx, scope, guard.Record{})
}

// IssueAfter is like [issuer.DynamoDB.IssueAfter].
func (l *Local) IssueAfter(ctx context.Context, claim guard.Record) (guard.Token, error) {
	return l.issue(ctx, claim.Scope, claim)
}

func (l *Local) issue(ctx context.Context, scope string, claim guard.Record) (token guard.Token, err error) {
	for {
		err = l.count(ctx, scope, func(ctx context.Context, tx *sql.Conn, fresh guard.IssuerID) error {
			c, err := l.counting(ctx, tx, scope, fresh, claim)
			if err != nil {
				return err
			}
			if c.Home != "" && !c.Shared {
				if r, err := readLease(ctx, tx, scope); err != nil || !r.Free() {
					return err
				}
			}
			token, err = takeNumber(ctx, tx, scope, c)
			return err
		})
		if err != nil {
			return guard.Token{}, fmt.Errorf("issue a token of scope %q: %w", scope, err)
		}
		if !token.IsZero() {
			return token, nil
		}
		if err := issuer.ExpireLease(ctx, l, scope); err != nil {
			return guard.Token{}, err
		}
	}
}

// counting returns the counter that issues scope's next number: a new one with the fresh id if
// there is none. It refuses a counter that is below a claim with its own issuer id.
func (l *Local) counting(ctx context.Context, tx *sql.Conn, scope string, fresh guard.IssuerID, claim guard.Record) (issuer.Counter, error) {
	c, err := wholeCounter(ctx, tx, scope)
	switch {
	case err != nil:
		return issuer.Counter{}, err
	case c == nil:
		return issuer.Counter{Issuer: fresh, Shared: true}, nil
	case c.Issuer == claim.Issuer && c.Number < claim.Number:
		return *c, issuer.Behind("local:"+l.dir, c.Number, claim)
	}
	return *c, nil
}

// refuse returns the error for a counter that can't be trusted.
func refuse(scope string, err error, detail string, cures ...guard.Cure) error {
	for i := range cures {
		cures[i].Scope = scope
	}
	return &issuer.Error{Source: "local", Scope: scope, Detail: detail, Cures: cures, Err: err}
}

// CreateScope creates the scope's counter if it is absent. It never resets a counter. It
// returns the counter's issuer id and whether this call created it. Errors are as for
// [Local.Issue].
func (l *Local) CreateScope(ctx context.Context, scope string) (id guard.IssuerID, created bool, err error) {
	err = l.count(ctx, scope, func(ctx context.Context, tx *sql.Conn, fresh guard.IssuerID) error {
		c, err := l.counting(ctx, tx, scope, fresh, guard.Record{})
		id = c.Issuer
		created = c.Issuer == fresh
		if err != nil || !created {
			return err
		}
		return writeCounter(ctx, tx, scope, c)
	})
	if err != nil {
		return guard.IssuerID{}, false, fmt.Errorf("create scope %q: %w", scope, err)
	}
	return id, created, nil
}

// Peek returns the issuer id of the scope's counter and the last number that it issued, 0 for none. It
// takes no number and creates no counter: for a scope without one, it returns [guard.ErrIssuerRefuses].
// Other errors are as for [Local.Issue].
func (l *Local) Peek(ctx context.Context, scope string) (guard.IssuerID, int64, error) {
	c, err := l.peek(ctx, scope, wholeCounter)
	if err == nil && c == nil {
		err = refuse(scope, nil, "it has no counter")
	}
	if err != nil {
		return guard.IssuerID{}, 0, fmt.Errorf("read the counter of scope %q: %w", scope, err)
	}
	return c.Issuer, c.Number, nil
}

// Home implements [issuer.ExclusiveIssuer].
func (l *Local) Home(ctx context.Context, scope string) (string, error) {
	c, err := l.peek(ctx, scope, readCounter)
	if err != nil {
		return "", fmt.Errorf("read the counter of scope %q: %w", scope, err)
	}
	if c == nil {
		return "", nil
	}
	return c.Home, nil
}

func (l *Local) peek(ctx context.Context, scope string, read func(context.Context, rowQuerier, string) (*issuer.Counter, error)) (*issuer.Counter, error) {
	if err := engine.CheckScope(scope); err != nil {
		return nil, err
	}
	if err := l.enter(); err != nil {
		return nil, err
	}
	defer l.calls.Done()
	return read(ctx, l.r, scope)
}

// Reconcile implements [issuer.Reconciler]. It can't distinguish a copied directory from the original,
// so it never sets Moved.
//
// It returns [guard.ErrIssuerRefuses] if the counter's number was tampered with. Unless o gives an
// issuer id, it also does so if the counter is missing or its issuer id was tampered with. Other errors
// are as for [Local.Issue].
func (l *Local) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (r issuer.Reconciled, err error) {
	if err := issuer.CheckReconcile(o, scope); err != nil {
		return r, err
	}
	err = l.count(ctx, scope, func(ctx context.Context, tx *sql.Conn, _ guard.IssuerID) error {
		before, err := readCounter(ctx, tx, scope)
		if err != nil {
			return err
		}
		if r, err = issuer.PlanReconcile(o, before, false); err != nil {
			return refuse(scope, nil, err.Error(), issuer.ReconcileCures(o, scope, before, before != nil)...)
		}
		if !r.Changed || o.DryRun {
			return nil
		}
		return writeCounter(ctx, tx, scope, r.After)
	})
	if err != nil {
		return issuer.Reconciled{}, fmt.Errorf("reconcile the counter of scope %q: %w", scope, err)
	}
	return r, nil
}

// count runs fn in a transaction, with an issuer id to use if it creates the counter.
func (l *Local) count(ctx context.Context, scope string, fn func(context.Context, *sql.Conn, guard.IssuerID) error) error {
	if err := engine.CheckScope(scope); err != nil {
		return err
	}
	if err := l.enter(); err != nil {
		return err
	}
	defer l.calls.Done()
	fresh, err := engine.NewIssuerID(rand.Reader)
	if err != nil {
		return err
	}
	err = l.write(ctx, func(ctx context.Context, tx *sql.Conn) error { return fn(ctx, tx, fresh) })
	if isBusy(err) {
		err = fmt.Errorf("another process holds the directory %s: %w", l.dir, err)
	}
	return err
}

package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Reconciler is an issuer whose counters can be repaired after a rollback, that is,
// after they were restored from a backup, copied, deleted or recreated.
type Reconciler interface {
	// Reconcile makes scope's counter issue only numbers above o.AtLeast, and trust its current
	// location, with one conditional write. It never lowers a number, even if others take
	// numbers meanwhile.
	//
	// A counter that it can't repair is ErrIssuerRefuses.
	Reconcile(ctx context.Context, scope string, o ReconcileOptions) (Reconciled, error)
}

var (
	_ Reconciler = (*DynamoDB)(nil)
	_ Reconciler = (*S3)(nil)
)

// ReconcileOptions describe the state that a counter must reach.
type ReconcileOptions struct {
	// AtLeast is the highest number that is known to have been issued: from 0 to
	// 2^63-2.
	AtLeast int64
	// Issuer is the id that the counter gets: the id in the objects written with its numbers. A
	// missing counter is recreated with it. Default: the counter keeps its own.
	Issuer guard.IssuerID
	// DryRun only returns what would be done.
	DryRun bool
	// Home makes the counter that of a scope whose fence is under this root: an exclusive scope, unless Shared is set. A counter
	// that has another home, or a home and the other kind, is refused. Default: the counter keeps its home.
	Home string
	// Shared makes the counter that of a shared scope. Default: without Home, the counter keeps its kind.
	Shared bool
	// Create only creates a missing counter. One that exists stays as it is, except that an
	// exclusive one which has issued no number moves to Home.
	Create bool

	// unshare undoes Shared for a counter that has no home.
	unshare bool
}

// A Counter is the state of a scope's counter.
type Counter = engine.Counter

// Reconciled describes a counter before and after Reconcile.
type Reconciled struct {
	// Before is nil if there was no counter.
	Before *Counter
	After  Counter
	// Moved reports whether the counter was created somewhere else, and so issued no numbers
	// here.
	Moved bool
	// Changed reports whether anything was written, or would be.
	Changed bool
}

// CheckReconcile refuses invalid options.
func CheckReconcile(o ReconcileOptions, scope string) error {
	if err := engine.CheckScope(scope); err != nil {
		return err
	}
	if o.AtLeast < 0 || o.AtLeast == math.MaxInt64 {
		return fmt.Errorf("%w: no counter can be raised above %d: numbers are 1 to %d", guard.ErrInvalid, o.AtLeast, int64(math.MaxInt64))
	}
	return checkHome(o.Home)
}

// checkHome refuses a home that no token can carry.
func checkHome(home string) error {
	_, err := guard.Token{}.Exclusive(home)
	return err
}

var errOtherKind = errors.New("a scope can't change from exclusive to shared, or from shared to exclusive")

// PlanReconcile returns the change to make to a counter. before is nil if the counter does not exist.
func PlanReconcile(o ReconcileOptions, before *Counter, moved bool) (Reconciled, error) {
	r := Reconciled{Before: before, Moved: moved}
	if before != nil {
		r.After = *before
	}
	if o.Create && before != nil {
		if before.Number == 0 && before.Home != "" && !before.Shared && !moved {
			r.After.Home = cmp.Or(o.Home, before.Home)
		}
		r.Changed = r.After != *before
		return r, nil
	}
	if o.Issuer != (guard.IssuerID{}) {
		r.After.Issuer = o.Issuer
	}
	if o.otherHome(before) {
		return r, fmt.Errorf("it has its fence under %s, not under %s", before.Home, o.Home)
	}
	switch setsKind := o.Shared || o.Home != ""; {
	case r.After.Home == "" && (setsKind || o.unshare):
		r.After.Shared = o.Shared
	case setsKind && r.After.Shared != o.Shared:
		return r, errOtherKind
	}
	r.After.Home = cmp.Or(r.After.Home, o.Home)
	r.After.Number = max(r.After.Number, o.AtLeast)
	r.Changed = before == nil || moved || r.After != *before
	switch {
	case r.After.Issuer != (guard.IssuerID{}):
		return r, nil
	case before == nil:
		return r, errors.New("it has no counter, and its previous issuer id is unknown")
	}
	return r, errors.New("the counter's issuer id is damaged, and the original id is unknown")
}

// plan is Plan for an issuer that has already seen numbers from the counter.
func (o ReconcileOptions) plan(before *Counter, moved bool, known counter) (Reconciled, error) {
	r, err := PlanReconcile(o, before, moved)
	if err == nil && known.issuer == r.After.Issuer {
		o.AtLeast = max(o.AtLeast, known.last)
		return PlanReconcile(o, before, moved)
	}
	return r, err
}

func (o ReconcileOptions) otherHome(c *Counter) bool {
	return c != nil && c.Home != "" && o.Home != "" && c.Home != o.Home
}

// ReconcileCures returns the fixes for a counter that [PlanReconcile] refuses. remains reports whether part of the
// counter still exists.
func ReconcileCures(o ReconcileOptions, scope string, before *Counter, remains bool) []guard.Cure {
	switch {
	case o.otherHome(before):
		return []guard.Cure{{Kind: engine.CureScopeRoot, Scope: scope, Root: before.Home}}
	case before != nil && before.Issuer != (guard.IssuerID{}): // so it has the other kind
		return []guard.Cure{OtherScope}
	case remains: // no scanned object has shown its issuer id
		return []guard.Cure{
			reconcileCure(scope),
			engine.Fix("if scope " + scope + " has never written anything, delete its counter and any delete markers, and create a new counter"),
		}
	}
	return []guard.Cure{reconcileCure(scope), makeScopeCure(scope)}
}

func wentBack(n, last int64) string {
	return fmt.Sprintf("the counter was rolled back: it is at %d, but had issued %d", n, last)
}

// Behind returns the refusal for a counter that is at number, below a claim. If the scope was left
// (ended permanently), its claim is above every counter, and the refusal gives that reason instead.
func Behind(source string, number int64, claim guard.Record) *Error {
	if r, left := errors.AsType[*guard.Refusal](engine.CheckLeft(&claim)); left {
		return &Error{Source: source, Scope: claim.Scope, Detail: r.Detail}
	}
	return &Error{
		Source: source, Scope: claim.Scope, Cures: []guard.Cure{reconcileCure(claim.Scope)},
		Detail: fmt.Sprintf("the counter was rolled back: it is at %d, but %s was issued and claimed before", number, claim.Fence()),
	}
}

// reconcileCure returns the fix for a counter that is damaged, or may have been rolled back.
func reconcileCure(scope string) guard.Cure {
	return guard.Cure{Kind: engine.CureReconcile, Scope: scope}
}

// recreateCure returns the fix for a counter that is gone or was recreated.
func recreateCure(scope string) guard.Cure {
	return guard.Cure{Kind: engine.CureReconcileGone, Scope: scope}
}

// makeScopeCure returns the fix for a scope that has no counter.
func makeScopeCure(scope string) guard.Cure {
	return guard.Cure{Kind: engine.CureMakeScope, Scope: scope}
}

// NoCounter returns the refusal for a missing counter. Creating one is the last fix, since it does
// harm if the scope is in use.
func NoCounter(source, scope string) *Error {
	return &Error{
		Source: source, Scope: scope, Detail: "it has no counter", sentinel: engine.ErrNoCounter, own: true,
		Cures: []guard.Cure{makeScopeCure(scope), {Kind: engine.CureOtherIssuer}},
	}
}

func makeTableCure(table string) guard.Cure {
	return guard.Cure{Kind: engine.CureMakeTable, Table: table}
}

// OtherScope is the fix for a counter that can't serve the caller.
var OtherScope = engine.Fix("write new keys in another scope")

// deleteCure returns the fix for a counter that is too damaged to be repaired in place.
func deleteCure(counter string) guard.Cure {
	return engine.Fix("to rebuild the counter, delete " + counter + " with another tool, and then reconcile the scope")
}

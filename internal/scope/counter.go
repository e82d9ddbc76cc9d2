package scope

// This file reads the counter and the key items of a scope that may be damaged.

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// peekCounter reads a counter into the Before of a plan, which is nil if there is none. Given an id to restore, Reconcile
// returns a plan instead of an error for a counter that is missing or restored.
func peekCounter(ctx context.Context, iss issuer.Reconciler, name string) (issuer.Reconciled, error) {
	return iss.Reconcile(ctx, name, issuer.ReconcileOptions{Issuer: engine.IssuerID{1}, Create: true, DryRun: true})
}

// isMissingTable reports whether err says that the issuer's table does not exist.
func isMissingTable(err error) bool {
	e, ok := errors.AsType[*issuer.Error](err)
	return ok && slices.ContainsFunc(e.Cures, func(c engine.Cure) bool { return c.Kind == engine.CureMakeTable })
}

// tableOf returns the key items of an issuer, or nil if the issuer is a wrapper that hides them.
func tableOf(iss issuer.ExclusiveIssuer) engine.WorkerTable {
	return private.Lookup[engine.WorkerTable](iss)
}

// hasKeyItems reports whether iss is known to have key items of the scope with this issuer id. A role that
// repairs only jobs need not be allowed to list them.
func hasKeyItems(ctx context.Context, iss issuer.ExclusiveIssuer, name string, id engine.IssuerID) bool {
	table := tableOf(iss)
	if table == nil {
		return false
	}
	for _, err := range table.Items(ctx, engine.ItemKey{Scope: name, Name: "key#" + id.String() + "#"}) {
		return err == nil
	}
	return false
}

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// An exclusiveFence is the fence of an exclusive scope, as reconcile finds it.
type exclusiveFence struct {
	g *guard.Guard
	// read is nil if nothing can be read from it.
	read *guard.ExclusiveScope
	// owns are the prefixes that it names, and those of --exclusive.
	owns []string
	// problem says why it must be rebuilt, "" if it is intact.
	problem string
}

// rebuiltJSON describes a fence that is rebuilt.
type rebuiltJSON struct {
	Problem string    `json:"problem"`
	Owns    []string  `json:"owns"`
	Quiet   time.Time `json:"quiet,omitzero"`
}

// findExclusive returns the fence of scope, or nil if neither the counter nor a fence in one of
// the buckets shows that the scope is exclusive.
func findExclusive(ctx context.Context, a *app, scope string, roots, owns []string) (*exclusiveFence, error) {
	for _, bucket := range roots {
		g, err := a.openGuard(ctx, bucket)
		if err != nil {
			return nil, err
		}
		x := &exclusiveFence{g: g}
		x.read, err = g.ExclusiveScope(ctx, a.home(), scope)
		switch r, _ := errors.AsType[*guard.Refusal](err); {
		case r != nil && len(r.Cures) > 0 && r.Cures[0].Kind == guard.CureRebuildFence:
			x.problem = r.Detail
			all, _ := g.ExclusiveScopes(ctx) // it has this one if only its dates are wrong
			if i := slices.IndexFunc(all, func(f *guard.ExclusiveScope) bool { return f.Scope == scope }); i >= 0 {
				x.read = all[i]
			}
		case err != nil:
			return nil, err
		case x.read == nil:
			continue
		}
		if x.owns = owns; x.read != nil {
			x.owns = slices.Concat(x.read.Owns, owns)
		}
		if len(x.owns) == 0 {
			return nil, usagef("%s, so nothing says which prefixes the scope owns: name each with --exclusive URL, as for init", x.problem)
		}
		x.owns = slices.Compact(slices.Sorted(slices.Values(x.owns)))
		return x, nil
	}
	if len(owns) > 0 {
		return nil, usagef("neither a counter nor a fence shows that scope %s is exclusive: reconcile it with --scan instead of --exclusive, then run init --exclusive", scope)
	}
	return nil, nil
}

// weigh adds the fence's number to those of the objects, unless the objects show that the fence
// is wrong. counter is the id of the scope's counter, and homed reports whether that is exclusive.
func (x *exclusiveFence) weigh(n *numbers, counter guard.IssuerID, homed bool) {
	f := x.read
	if f == nil {
		return
	}
	written := n.objects[f.Issuer]
	if homed && written == nil && n.objects[counter] != nil {
		x.problem = fmt.Sprintf("the fence of exclusive scope %s is that of issuer %s, but its counter and its objects have %s", f.Scope, f.Issuer, counter)
		return
	}
	if written != nil && written.highest > f.Number && x.problem == "" {
		x.problem = fmt.Sprintf("the fence of exclusive scope %s went back: it is at %d, but %d has written", f.Scope, f.Number, written.highest)
	}
	note(n.fences, &guard.Record{Issuer: f.Issuer, Number: f.Number}, f.URL)
}

// rebuildFence replaces the fence under a fresh token, and returns when the next owner can begin.
func rebuildFence(ctx context.Context, a *app, x *exclusiveFence, iss scopeMaker, scope string) (quiet time.Time, err error) {
	if err := noteLease(ctx, a, iss, scope); err != nil {
		return quiet, err
	}
	tok, err := iss.Issue(ctx, scope)
	if err != nil {
		return quiet, err
	}
	f, err := x.g.RebuildFence(ctx, tok, x.owns)
	if err != nil {
		return quiet, err
	}
	return f.Quiet.UTC(), nil
}

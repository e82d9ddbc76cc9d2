package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// An ExclusiveIssuer can keep the counters of exclusive scopes. Such a counter records the home
// of its scope, and its tokens carry it ([guard.Token.Home]), also those of leases.
//
// While the lease of an exclusive scope is held, Issue takes no number, since the new token
// would stop the holder halfway. It calls [ExpireLease], so it fails with [ErrLeaseHeld] if the
// holder is alive, and succeeds after the lease's TTL if not.
type ExclusiveIssuer interface {
	guard.Issuer
	LeaseStore
	Reconciler
	// CreateScope and Peek are as for [DynamoDB].
	CreateScope(ctx context.Context, scope string) (id guard.IssuerID, created bool, err error)
	Peek(ctx context.Context, scope string) (guard.IssuerID, int64, error)
	// Home returns the home of an exclusive scope, and "" for a scope that is shared or has no
	// counter. It takes no number.
	Home(ctx context.Context, scope string) (string, error)
}

var (
	_ ExclusiveIssuer = (*DynamoDB)(nil)
	_ ExclusiveIssuer = (*S3)(nil)
)

// ExclusiveOptions describe the scope that [InitExclusive] makes.
type ExclusiveOptions struct {
	// Owns are the URLs of the prefixes that the scope may write, such as s3://bucket/reports/.
	Owns []string
	// Confirm is called before a shared scope that has issued tokens is converted. It returns nil
	// if all writers of the scope have been stopped for good: their creates have no time limit,
	// so nothing can fence them. They must also have used the Guard's root, or their tokens stay
	// valid. Default: such a scope is refused as [guard.ErrInvalid].
	Confirm func(context.Context) error
	// Guard returns a Guard for an owned prefix in another bucket, with the same root. Default:
	// such a prefix is [guard.ErrInvalid].
	Guard func(ctx context.Context, url string) (*guard.Guard, error)
	// Owner names this process while it holds the lease to remove tombstones. Default: "init".
	Owner string
}

// Initialized says what [InitExclusive] did.
type Initialized struct {
	// Fence is the scope's fence, before any tombstone was removed.
	Fence *guard.ExclusiveScope
	// Created reports whether the counter is new, and Converted whether it had issued tokens as
	// a shared scope's.
	Created, Converted bool
	// Tombstones is the number of tombstones that were removed.
	Tombstones int64
}

// InitExclusive makes scope exclusive, with its fence under g's root and its counter in iss.
// Repeating the call adds prefixes, finishes an interrupted one, and otherwise changes nothing.
//
// It converts a shared scope, unless its lease is held ([ErrLeaseHeld]). The first owner then
// waits 285 seconds for the requests of the former writers. If the scope has left tombstones
// under its prefixes, InitExclusive is that owner, and removes them.
//
// A counter that is lost or went back is [guard.ErrIssuerRefuses]. Other errors are those of
// [guard.Guard.MakeExclusive], [guard.Guard.ExclusiveScope] and [guard.Guard.Delete].
func InitExclusive(ctx context.Context, g *guard.Guard, iss ExclusiveIssuer, scope string, o ExclusiveOptions) (r Initialized, err error) {
	places, err := o.places(ctx, g)
	if err != nil {
		return r, err
	}
	home, err := iss.Home(ctx, scope)
	if err != nil {
		return r, err
	}
	if home != "" && home != g.Home() {
		return r, &guard.Refusal{
			Reason: guard.ErrScopeMismatch, URL: g.Home(), Cures: []guard.Cure{{Kind: guard.CureScopeRoot, Scope: scope, Root: home}},
			Detail: "that is not the root of scope " + scope + ", which keeps its fence under " + home,
		}
	}
	// With a home, this refuses a lost fence, which MakeExclusive would take for a fresh start.
	fence, err := g.ExclusiveScope(ctx, home, scope)
	if err != nil {
		return r, err
	}
	made, created, err := counterFor(ctx, g, iss, scope, o.Owns)
	if err != nil {
		return r, err
	}
	r.Created, r.Converted = created, home == "" && made.Number > 0
	if r.Converted && fence == nil {
		if err := o.stopped(ctx, iss, scope); err != nil {
			return r, err
		}
	}
	// The fence comes first: it refuses the tokens that the counter issues until it has a home.
	if r.Fence, err = g.MakeExclusive(ctx, scope, made); err != nil {
		return r, err
	}
	if home == "" {
		if _, err := iss.Reconcile(ctx, scope, ReconcileOptions{Home: g.Home()}); err != nil {
			return r, err
		}
	}
	if made.Number > 0 {
		s := sweep{iss: iss, scope: scope, issuer: made.Issuer, places: places}
		r.Tombstones, err = s.run(ctx, cmp.Or(o.Owner, "init"))
		if w, ok := errors.AsType[*guard.WaitError](err); ok {
			err = w.Err // its message says that nothing was written
		}
		if err != nil {
			err = fmt.Errorf("scope %s is exclusive now, but tombstones may remain, which other readers see as data; repeat this to remove them: %w", scope, err)
		}
	}
	return r, err
}

// counterFor creates the scope's counter if it has none, and returns the fence to make for it.
// It creates nothing for prefixes that would be refused.
func counterFor(ctx context.Context, g *guard.Guard, iss ExclusiveIssuer, scope string, owns []string) (o guard.ExclusiveOptions, created bool, err error) {
	o = guard.ExclusiveOptions{Owns: owns, DryRun: true}
	o.Issuer, _, err = iss.Peek(ctx, scope)
	missing := errors.Is(err, guard.ErrIssuerRefuses) // or damaged, which CreateScope refuses
	if missing {
		o.Issuer = guard.IssuerID{1}
	} else if err != nil {
		return o, false, err
	}
	plan, err := g.MakeExclusive(ctx, scope, o)
	if r, ok := errors.AsType[*guard.Refusal](err); ok && missing && r.Reason == guard.ErrIssuerMismatch {
		return o, false, &guard.Refusal{
			Reason: guard.ErrIssuerRefuses, URL: r.URL, Detail: "scope " + scope + " has a fence, but no counter at this issuer",
			Cures: []guard.Cure{{Kind: guard.CureOtherIssuer}, {Kind: guard.CureReconcileGone, Scope: scope, URL: owns[0]}},
		}
	}
	if err != nil {
		return o, false, err
	}
	if _, created, err = iss.CreateScope(ctx, scope); err != nil {
		return o, false, err
	}
	if o.Issuer, o.Number, err = iss.Peek(ctx, scope); err == nil && o.Number < plan.Number {
		err = Behind(plan.URL, o.Number, *plan.Claim())
	}
	o.DryRun = false
	return o, created, err
}

// stopped returns nil if the writers of a shared scope have been stopped.
func (o ExclusiveOptions) stopped(ctx context.Context, iss LeaseStore, scope string) error {
	if err := ExpireLease(ctx, iss, scope); err != nil {
		return err
	}
	if o.Confirm == nil {
		return fmt.Errorf("%w: scope %s is shared and has issued tokens: stop its writers, and confirm that in ExclusiveOptions", guard.ErrInvalid, scope)
	}
	if err := o.Confirm(ctx); err != nil {
		return err
	}
	return ExpireLease(ctx, iss, scope) // a job may have started while the question was open
}

// A place is an owned prefix, and the Guard of its bucket.
type place struct {
	g      *guard.Guard
	prefix string
}

func (o ExclusiveOptions) places(ctx context.Context, g *guard.Guard) (places []place, err error) {
	guards := []*guard.Guard{g}
	find := func(url string) bool {
		for _, g := range guards {
			if prefix, ok := strings.CutPrefix(strings.TrimSuffix(url, "/")+"/", g.Store().URL("")); ok {
				places = append(places, place{g, prefix})
				return true
			}
		}
		return false
	}
	for _, url := range o.Owns {
		if find(url) {
			continue
		}
		if o.Guard != nil {
			other, err := o.Guard(ctx, url)
			if err != nil {
				return nil, err
			}
			guards = append(guards, other)
		}
		if !find(url) {
			return nil, fmt.Errorf("%w: %q is not a prefix in %s: ExclusiveOptions.Guard must open other buckets", guard.ErrInvalid, url, g.Store().URL(""))
		}
	}
	return places, nil
}

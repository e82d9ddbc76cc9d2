package issuer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// An ExclusiveIssuer can keep the counters of exclusive scopes. Such a counter records the home
// of its scope, and its tokens carry it ([guard.Token.Home]), including those taken with a
// lease.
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
	// Home returns the root that has a scope's fence, as in [Counter], and "" for a scope that has no
	// counter. It takes no number.
	Home(ctx context.Context, scope string) (string, error)
	// Scopes yields each scope that has a counter, even a damaged one, in no particular order. An error ends it.
	Scopes(ctx context.Context) iter.Seq2[string, error]
}

var (
	_ ExclusiveIssuer = (*DynamoDB)(nil)
	_ ExclusiveIssuer = (*S3)(nil)
)

// ExclusiveOptions describe the scope that [InitExclusive] creates.
type ExclusiveOptions struct {
	// Owns are the URLs of the prefixes that the scope may write, such as s3://bucket/reports/.
	Owns []string
	// AfterLostFence says that a scope which has lost its fence may have owned one of the new prefixes. That
	// fence may have held permits, so the next owner goes through the request-expiry wait.
	AfterLostFence bool
	// Confirm is called before an unconverted scope that has issued tokens is converted. It returns nil
	// if all writers of the scope have been stopped permanently: their creates have no time
	// limit, so nothing can fence them out. They must also have used the Guard's root, or their
	// tokens stay valid. Default: such a scope is refused as [guard.ErrInvalid].
	Confirm func(context.Context) error
	// Guard returns a Guard for a URL in another bucket, with the same root: an owned prefix, or the
	// location of a scope that may overlap. Default: such a prefix is [guard.ErrInvalid].
	Guard func(ctx context.Context, url string) (*engine.Guard, error)
	// Owner names this process while it holds the lease to remove tombstones. Default: "init".
	Owner string
}

// Initialized says what [InitExclusive] did.
type Initialized struct {
	// Fence is the scope's fence, before any tombstone was removed.
	Fence *engine.ExclusiveScope
	// Created reports whether the scope is new, and Converted whether it had issued tokens
	// before it had prefixes.
	Created, Converted bool
	// Tombstones is the number of tombstones that were removed.
	Tombstones int64
}

// InitExclusive makes scope exclusive, with its fence under g's root and its counter in iss.
// Repeating the call adds prefixes, finishes an interrupted call, and otherwise changes
// nothing.
//
// It converts an unconverted scope, unless its lease is held ([ErrLeaseHeld]). The first owner then
// waits for the requests of the previous writers: 285 seconds, and on MinIO ten minutes more. If
// there are tombstones under its prefixes that an owner may replace, InitExclusive becomes that owner, and
// removes them.
//
// The counter of a new scope is exclusive from the start, so an unfinished scope admits no writer.
//
// A counter that is lost or was rolled back is [guard.ErrIssuerRefuses]. A prefix that overlaps another
// exclusive scope is [guard.ErrScopeMismatch], and one with traces of a scope that has lost its fence is
// [guard.ErrFenceLost]. A store that is not known to reject expired requests is [guard.ErrStoreUnsafe]. Other
// errors are those of [engine.Guard.ExclusiveScope] and [guard.Guard.Delete].
func InitExclusive(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string, o ExclusiveOptions) (Initialized, error) {
	return initExclusive(ctx, g, iss, scope, o)
}

func initExclusive(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string, o ExclusiveOptions) (r Initialized, err error) {
	places, err := o.places(ctx, g)
	if err != nil {
		return r, err
	}
	plan, err := o.plan(ctx, g, iss, scope, places)
	if err != nil {
		return r, err
	}
	c, created, err := o.counterFor(ctx, g, iss, scope)
	if err != nil {
		return r, err
	}
	if c.Number < plan.Number {
		return r, Behind(plan.URL, c.Number, *plan.Claim())
	}
	r.Created = created
	r.Converted = c.Home == "" && c.Number > 0
	fence, err := g.ExclusiveScope(ctx, "", scope)
	if err == nil && r.Converted && fence == nil {
		err = o.checkWritersStopped(ctx, iss, scope)
	}
	for _, p := range places {
		// A prefix that is added later needs a signpost only if the scope was once shared. That
		// is not recorded, so try to write one, and ignore a denial.
		if added := fence != nil && !slices.Contains(fence.Owns, p.g.Store().URL(p.prefix)); err == nil && p.hasOwnFence(g.Home()) && (r.Converted || (added && c.Number > 0)) {
			if err = p.g.PutSignpost(ctx, engine.Counted{Scope: scope, Issuer: c.Issuer, Number: math.MaxInt64}, g.Home()); !r.Converted && errors.Is(err, guard.ErrDenied) {
				err = nil
			}
		}
	}
	if err != nil {
		return r, err
	}
	if r.Fence, err = o.place(ctx, o.guardWithBuckets(g), iss, scope, c, fence == nil); err != nil {
		return r, err
	}
	r.Created = r.Created || (fence == nil && c.Home != "" && c.Number == 0)
	s := sweep{iss: iss, fence: r.Fence, places: places}
	r.Tombstones, err = s.run(ctx, cmp.Or(o.Owner, "init"), c.Number > 0)
	return r, unswept(r.Fence, err)
}

// place writes the scope's fence under g's root, and records that root in the counter c. isNew says that there was no fence.
func (o ExclusiveOptions) place(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string, c Counter, isNew bool) (*engine.ExclusiveScope, error) {
	// Write the fence first. The counter issues shared tokens until it has a home, and the
	// fence makes writers refuse those.
	fence, err := g.MakeExclusive(ctx, scope, engine.ExclusiveOptions{Issuer: c.Issuer, Number: c.Number, Owns: o.Owns, AfterLostFence: o.AfterLostFence})
	switch {
	case err != nil:
	case c.Home == "":
		_, err = iss.Reconcile(ctx, scope, ReconcileOptions{Home: g.Home()})
	case isNew: // a concurrent call may have moved the counter while it had no fence
		var home string
		if home, err = iss.Home(ctx, scope); err == nil && home != g.Home() {
			err = createdElsewhere(g, scope, home)
		}
	}

	counted := engine.Counted{Scope: scope, Issuer: c.Issuer, Number: c.Number}
	switch _, ofURL := scopename.Bucket(scope); {
	case err != nil && c.Home == "":
		err = yieldRoot(ctx, g, iss, counted, o.Owns, err)
	case err == nil && !ofURL && (c.Home == "" || c.Number > 0):
		err = g.RetireRivals(ctx, counted, g.Home(), o.Owns)
	}
	return fence, err
}

// guardWithBuckets returns a Guard like g, which looks for other scopes in every bucket that the caller opens.
func (o ExclusiveOptions) guardWithBuckets(g *engine.Guard) *engine.Guard {
	opts := g.Options()
	if o.Guard == nil || opts.OpenBucket != nil {
		return g
	}
	opts.OpenBucket = func(ctx context.Context, top string) (engine.Store, error) {
		other, err := o.Guard(ctx, top)
		if err != nil {
			return nil, err
		}
		return other.Store(), nil
	}
	return engine.New(g.Store(), &opts)
}

// peek reads the scope's counter. A missing one is zero.
func peek(ctx context.Context, iss ExclusiveIssuer, scope string) (c Counter, err error) {
	// The number is read first: a counter that was created with a home had it before any number.
	c.Issuer, c.Number, err = iss.Peek(ctx, scope)
	e, refused := errors.AsType[*Error](err)
	switch {
	case err == nil:
		c.Home, err = iss.Home(ctx, scope)
	case errors.Is(err, engine.ErrNoCounter):
		return Counter{}, nil
	case refused && !e.own:
		// Other packages' issuers have no sentinel for a missing counter, so ask what creating one would
		// do. Another process may have created it since.
		r, dryErr := iss.Reconcile(ctx, scope, ReconcileOptions{DryRun: true, Create: true, Issuer: guard.IssuerID{1}})
		if dryErr == nil && r.Before == nil {
			return Counter{}, nil
		}
		if dryErr == nil && r.Before.Issuer != (guard.IssuerID{}) {
			return *r.Before, nil
		}
	}
	return c, err
}

// plan is a dry run of InitExclusive, so that nothing is created if it would be refused.
// It returns the planned fence.
func (o ExclusiveOptions) plan(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string, places []place) (*engine.ExclusiveScope, error) {
	c, err := peek(ctx, iss, scope)
	switch {
	case err != nil:
		return nil, err
	case c.Home != "" && isShared(ctx, iss, scope):
		return nil, engine.RefuseOwner("scope " + scope)
	case c.Home != "" && c.Home != g.Home() && (c.Number > 0 || o.hasFence(ctx, g, scope, c.Home)):
		return nil, otherRoot(g, scope, c.Home)
	case c.Home != "" && c.Number > 0: // this refuses a lost fence, which MakeExclusive would mistake for a conversion
		if _, err := g.ExclusiveScope(ctx, c.Home, scope); err != nil {
			return nil, err
		}
	}
	dry := engine.ExclusiveOptions{Issuer: cmp.Or(c.Issuer, guard.IssuerID{1}), Number: c.Number, Owns: o.Owns, DryRun: true}
	plan, err := o.guardWithBuckets(g).MakeExclusive(ctx, scope, dry)
	for _, p := range places { // each Guard finds the traces in its own bucket
		if err == nil && p.g != g && c.Number == 0 {
			_, err = o.guardWithBuckets(p.g).MakeExclusive(ctx, scope, dry)
		}
	}
	r, ok := errors.AsType[*guard.Refusal](err)
	if !ok || r.Reason != guard.ErrIssuerMismatch || c != (Counter{}) {
		return plan, err
	}
	if c, err = peek(ctx, iss, scope); err != nil || c != (Counter{}) { // another process has created the scope meanwhile
		return o.plan(ctx, g, iss, scope, places)
	}
	return nil, &guard.Refusal{
		Reason: guard.ErrIssuerRefuses, URL: r.URL, Detail: "scope " + scope + " has a fence, but no counter at " + cmp.Or(dynamo.Of(iss).String(), "this issuer"),
		Cures: []guard.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: scope, URL: o.Owns[0]}},
	}
}

// isShared reports whether the counter of a named scope is known to be that of a shared one. Only the counter shows that once
// the fence is lost. The callers' own requests report an error.
func isShared(ctx context.Context, iss ExclusiveIssuer, scope string) bool {
	table := private.Lookup[engine.WorkerTable](iss)
	if _, ofURL := scopename.Bucket(scope); ofURL || table == nil {
		return false
	}
	c, _ := table.ReadCounter(ctx, scope)
	return c.Shared
}

// hasFence reports whether an earlier attempt may have left a fence under home that this caller
// can use. That attempt may have been denied access to the root.
func (o ExclusiveOptions) hasFence(ctx context.Context, g *engine.Guard, scope, home string) bool {
	o.Owns = []string{home}
	at, err := o.places(ctx, g)
	if err == nil {
		_, err = at[0].g.Stat(ctx, engine.ScopeFenceKey(at[0].prefix, scope))
	}
	return !errors.Is(err, guard.ErrNotFound) && !errors.Is(err, guard.ErrDenied)
}

// counterFor returns the scope's counter. If there is none, it creates one whose home is g's root.
func (o ExclusiveOptions) counterFor(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string) (c Counter, created bool, err error) {
	home := g.Home()
	fresh, err := engine.NewIssuerID(rand.Reader)
	if err == nil {
		c, err = peek(ctx, iss, scope)
	}
	if err == nil && c.Home != home && (c == Counter{} || c.Home != "") {
		if err = o.placeCounter(ctx, g, iss, scope, fresh); err == nil {
			c, err = peek(ctx, iss, scope)
		}
	} else if err == nil {
		_, _, err = iss.CreateScope(ctx, scope) // it refuses a counter that was restored or copied
	}
	if err == nil && c.Home != "" && c.Home != home {
		err = createdElsewhere(g, scope, c.Home)
	}
	return c, c.Issuer == fresh, err
}

// placeCounter creates the counter with this id, or moves that of an unfinished attempt to g's root. If that attempt
// turns out to have written its fence, the counter moves back. An attempt reads the counter's home after it has written
// its fence, so of two concurrent ones, at least one notices the other.
func (o ExclusiveOptions) placeCounter(ctx context.Context, g *engine.Guard, iss ExclusiveIssuer, scope string, id guard.IssuerID) error {
	place := ReconcileOptions{Create: true, Issuer: id, Home: g.Home()}
	r, err := iss.Reconcile(ctx, scope, place)
	if err != nil || r.Before == nil || r.Before.Home == r.After.Home || !o.hasFence(ctx, g, scope, r.Before.Home) {
		return err
	}
	place.Home = r.Before.Home
	_, err = iss.Reconcile(ctx, scope, place)
	return err
}

// otherRoot refuses g's root for a scope whose counter records home.
func otherRoot(g *engine.Guard, scope, home string) error {
	return &guard.Refusal{
		Reason: guard.ErrScopeMismatch, URL: g.Home(), Cures: []guard.Cure{{Kind: engine.CureScopeRoot, Scope: scope, Root: home}},
		Detail: "that is not the root of scope " + scope + ", which keeps its fence under " + home,
	}
}

// createdElsewhere refuses a scope that a concurrent call has created under home.
func createdElsewhere(g *engine.Guard, scope, home string) error {
	return &guard.Refusal{
		Reason: guard.ErrScopeMismatch, URL: g.Home(),
		Detail: "scope " + scope + " was created concurrently under " + home + "; if this is another job or environment, give it its own name",
	}
}

// checkWritersStopped returns nil if the writers of an unconverted scope have been stopped.
func (o ExclusiveOptions) checkWritersStopped(ctx context.Context, iss LeaseStore, scope string) error {
	if err := ExpireLease(ctx, iss, scope); err != nil {
		return err
	}
	if o.Confirm == nil {
		return fmt.Errorf("%w: scope %s has issued tokens, so it must be converted with the command s3fence init --exclusive", guard.ErrInvalid, scope)
	}
	if err := o.Confirm(ctx); err != nil {
		return err
	}
	return ExpireLease(ctx, iss, scope) // a job may have started during Confirm
}

// A place is an owned prefix, and the Guard of its bucket.
type place struct {
	g      *engine.Guard
	prefix string
}

func (o ExclusiveOptions) places(ctx context.Context, g *engine.Guard) (places []place, err error) {
	guards := []*engine.Guard{g}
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
			return nil, fmt.Errorf("%w: %q is not a prefix in %s: ExclusiveOptions.Guard must open other buckets", guard.ErrInvalid, redact.URL(url), g.Store().URL(""))
		}
	}
	return places, nil
}

package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Group is one job's hold on its scopes. Each is an ordinary scope, which other jobs may own alone or in other groups.
//
// Every group takes its leases in the order of the scopes' names, so no two wait for each other. It claims nothing before it has all
// of them, so a group that finds a lease held has fenced out nobody. After its claims it reads every fence again. A job therefore
// starts only if it has owned all of its scopes at one moment, and two jobs are in the same order in every scope that they share.
type Group struct {
	// Members are in the order in which their scopes were given.
	Members []*Member

	ctx        context.Context
	failed     atomic.Pointer[Scope]
	confirming errgroup.Group
}

// A Member is one scope of a [Group]. Its fields are set as the group gets that far.
type Member struct {
	Scope *Scope
	// Bucket has the scope's fence. The members of one bucket have the same Guard, which is nil if the scope has no home.
	Bucket string
	Guard  *engine.Guard

	Owner   *Owner
	Owns    []string
	Session *engine.Session

	opts Options
}

// NewGroup returns a group that holds nothing yet. A scope that is given twice counts once. If there are several, they
// must come from [FindEach], and have neither a token nor a number.
func NewGroup(scopes ...*Scope) *Group {
	g := &Group{ctx: context.Background()}
	for _, s := range scopes {
		if !slices.ContainsFunc(g.Members, func(m *Member) bool { return m.Scope.Name == s.Name }) {
			g.Members = append(g.Members, &Member{Scope: s})
		}
	}
	return g
}

// Several reports whether the group has more than one scope.
func (g *Group) Several() bool { return len(g.Members) > 1 }

// GroupOptions say how a [Group] takes its scopes.
type GroupOptions struct {
	// Plan returns the options for one scope, as [Scope.Plan] does. It must change nothing, and is called concurrently. The
	// Wait of the leases counts from the attempt to take the first of them.
	Plan func(context.Context, *Scope) (Options, error)
	// Take is [Scope.Take].
	Take func(context.Context, *Scope, *engine.Guard, Options) (*Owner, error)
	// OnLapse, unless nil, is as in [Lease]. The group has lapsed while any of its leases has.
	OnLapse func(lapsed bool)
}

// Take gets a token for each scope. Of several scopes, it creates none before it has checked them all. The group must be
// closed even after an error.
func (g *Group) Take(ctx context.Context, o GroupOptions) error {
	err := g.each(ctx, func(ctx context.Context, m *Member) (err error) {
		m.opts, err = o.Plan(ctx, m.Scope)
		return err
	})
	if err == nil {
		err = g.openGuards(ctx)
	}
	if err == nil && g.Several() {
		err = g.prepare(ctx)
	}
	if err != nil {
		return err
	}

	begun := time.Now()
	lapses := lapses{report: o.OnLapse, lapsed: make(map[*Member]bool)}
	members := g.inOrder()
	for i, m := range members {
		if l := m.opts.Lease; l != nil {
			if i > 0 && l.Wait > 0 {
				l.Wait = max(l.Wait-time.Since(begun).Truncate(time.Second), 0)
			}
			l.OnLapse = lapses.of(m)
			l.whileWaiting = func(ctx context.Context) { watchLeases(ctx, members[i+1:]) }
		}
		if err := g.take(ctx, m, o); err != nil {
			return err
		}
	}
	return nil
}

// take gets the token of one member. It stops waiting if the group loses a lease that it has already.
func (g *Group) take(ctx context.Context, m *Member, o GroupOptions) (err error) {
	err = g.whileOwning(ctx, func(ctx context.Context) (err error) {
		if m.Owner, err = o.Take(ctx, m.Scope, m.Guard, m.opts); err != nil {
			g.failed.Store(m.Scope)
		}
		return err
	})
	if err == nil {
		g.ctx = eitherOf(m.Owner.Context(), g.ctx)
	}
	return err
}

// whileOwning calls step, and cancels it if the group loses a scope. The error is then that loss.
func (g *Group) whileOwning(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	err := step(ctx)
	if loss := context.Cause(g.ctx); loss != nil && errors.Is(err, context.Canceled) {
		for _, m := range g.Members {
			if m.Owner != nil && errors.Is(context.Cause(m.Owner.Context()), loss) {
				g.failed.Store(m.Scope)
			}
		}
		return loss
	}
	return err
}

// eitherOf returns a context that ends when a or b does, with the same cause.
func eitherOf(a, b context.Context) context.Context {
	if b.Done() == nil {
		return a
	}
	ctx, cancel := context.WithCancelCause(a)
	context.AfterFunc(b, func() { cancel(context.Cause(b)) })
	return ctx
}

// watchLeases reads the leases that a group has yet to take. The time for which this process has seen a lease unchanged counts
// towards its TTL, so the waits for the leases of a crashed group overlap.
func watchLeases(ctx context.Context, members []*Member) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	var reads sync.WaitGroup
	defer reads.Wait()
	for _, m := range members {
		reads.Go(func() {
			leases, err := m.Scope.Site.Issuer(ctx)
			if err != nil { // taking the lease reports it
				return
			}
			r := peekLease(ctx, leases, m.Scope.Name)
			if m.Scope.seen.lease = r; r != nil {
				r.Expiry() // notes the sighting
			}
		})
	}
}

// lapses combines the lapses of a group's leases.
type lapses struct {
	report func(lapsed bool)

	mu     sync.Mutex
	lapsed map[*Member]bool
}

// of returns the OnLapse of a member's lease.
func (l *lapses) of(m *Member) func(lapsed bool) {
	if l.report == nil {
		return nil
	}
	return func(lapsed bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if lapsed {
			l.lapsed[m] = true
		} else {
			delete(l.lapsed, m)
		}
		l.report(len(l.lapsed) > 0)
	}
}

// ReadPrefixes sets the Owns of each member.
func (g *Group) ReadPrefixes(ctx context.Context) error {
	return g.each(ctx, func(ctx context.Context, m *Member) (err error) {
		m.Owns, err = m.Scope.Owns(ctx, m.Guard)
		return err
	})
}

// Claim claims the scopes concurrently, so that their request-expiry waits overlap. next is as for [Owner.Session].
//
// It then begins to read the fences of several scopes again. The job must not start unless [Group.Confirmed] succeeds.
func (g *Group) Claim(ctx context.Context, next func(context.Context) (int64, error)) error {
	err := g.whileOwning(ctx, func(ctx context.Context) error {
		return g.each(ctx, func(ctx context.Context, m *Member) (err error) {
			m.Session, err = m.Owner.Session(ctx, m.Guard, next)
			return err
		})
	})
	if err == nil && g.Several() {
		g.confirming.Go(func() error { return g.each(ctx, confirm) })
	}
	return err
}

// Confirmed waits for the reads that [Group.Claim] has begun. It returns [engine.ErrReplaced] if a scope has a newer owner.
func (g *Group) Confirmed() error { return g.confirming.Wait() }

func confirm(ctx context.Context, m *Member) error {
	tok := m.Owner.Token
	f, err := m.Guard.ExclusiveScope(ctx, tok.Home(), tok.Scope())
	if err == nil && (f == nil || f.Issuer != tok.Issuer() || f.Number != tok.Number()) {
		err = fmt.Errorf("%w: %s got a newer owner before the job could start", engine.ErrReplaced, m.Scope.URL)
	}
	return err
}

// Context ends when that of any member's [Owner] does.
func (g *Group) Context() context.Context { return g.ctx }

// Failed returns the scope that the group's last error is about, or nil.
func (g *Group) Failed() *Scope { return g.failed.Load() }

// Tokens returns the members' tokens.
func (g *Group) Tokens() (tokens []engine.Token) {
	for _, m := range g.Members {
		tokens = append(tokens, m.Owner.Token)
	}
	return tokens
}

// Owns returns the prefixes of all members.
func (g *Group) Owns() (urls []string) {
	for _, m := range g.Members {
		urls = append(urls, m.Owns...)
	}
	return urls
}

// Close records the same result in each scope that the group has claimed, and is otherwise [Owner.Close]. It releases the leases
// in reverse order, so that the next group to get one of them finds the later ones free.
func (g *Group) Close(ctx context.Context, result engine.RunResult) error {
	var errs []error
	for _, m := range slices.Backward(g.inOrder()) {
		if m.Owner != nil {
			m.Owner.Result.Report(result)
			errs = append(errs, m.Owner.Close(ctx))
		}
	}
	return errors.Join(errs...)
}

func (g *Group) inOrder() []*Member {
	return slices.SortedFunc(slices.Values(g.Members), func(a, b *Member) int { return cmp.Compare(a.Scope.Name, b.Scope.Name) })
}

// each calls step for all members concurrently. The first error cancels the other calls.
func (g *Group) each(ctx context.Context, step func(context.Context, *Member) error) error {
	steps, ctx := errgroup.WithContext(ctx)
	for _, m := range g.Members {
		steps.Go(func() error {
			if err := step(ctx, m); err != nil {
				return memberError{err, m}
			}
			return nil
		})
	}
	if first, failed := errors.AsType[memberError](steps.Wait()); failed {
		g.failed.Store(first.member.Scope)
		return first.error
	}
	return nil
}

type memberError struct {
	error
	member *Member
}

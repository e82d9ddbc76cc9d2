package issuer

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	mathrand "math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// S3 issues tokens from one object per scope, which it updates by compare-and-swap. It is
// a [guard.Issuer] for users with an object store and no DynamoDB. It is safe for
// concurrent use.
//
// A token takes one request, or two if another process took one in the meantime. Callers in one
// process queue up, and all waiting callers get their numbers from one request. Processes that
// compete for one scope slow each other down: to take tokens many times per second, use
// DynamoDB.
//
// The store must honour If-Match and If-None-Match. This type does not check this;
// s3fence doctor does.
type S3 struct {
	tidier
	forWorkers //nolint:unused // private.Field reaches it
	store      engine.Store
	prefix     string
	rand       io.Reader
	backoff    func(n int) time.Duration

	mu     sync.Mutex
	scopes map[string]*s3Scope

	items itemCache

	keeps atomic.Bool // the store rejected the deletion of a version
}

// NewS3 returns an issuer whose counters are the objects
// <prefix>/.s3fence/counters/<scope>.json of store. It makes no request.
func NewS3(store engine.Store, prefix string) *S3 {
	s := &S3{store: store, prefix: prefix, rand: rand.Reader, backoff: jitter, scopes: make(map[string]*s3Scope)}
	s.tidier = tidier{s}
	*private.Field(s) = bucketTable{s}
	return s
}

// jitter returns a random part of the delay, so that contenders do not keep colliding.
func jitter(n int) time.Duration {
	return mathrand.N(min(10*time.Millisecond<<min(n-1, 10), time.Second))
}

// s3Scope is what this process knows about a scope.
type s3Scope struct {
	gate chan struct{} // a lock whose wait can be cancelled

	// Protected by gate.
	known counter
	last  counterReading // what this process wrote last, or Home read; If-Match verifies it
	kept  string         // last's version at the previous call of tidy

	mu      sync.Mutex
	waiting []*waiter
}

// A counterReading is the result of reading a counter's key.
type counterReading struct {
	exists bool
	marker bool // the newest version is a delete marker
	etag   string
	// version is the object's version id, if the bucket keeps versions.
	version string
	state   counterState
	err     error // the state is damaged
	// pointer, unless nil, names the table that has the counter.
	pointer *pointer.Pointer
	// modified and date are the store's Last-Modified and Date headers. Either may be zero.
	modified, date time.Time
}

// A waiter is a caller that waits for a number.
type waiter struct {
	ctx   context.Context
	claim guard.Record // zero for none
	done  chan issued
}

type issued struct {
	token guard.Token
	err   error
}

func (s *S3) scopeState(scope string) *s3Scope {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.scopes[scope]
	if c == nil {
		c = &s3Scope{gate: make(chan struct{}, 1)}
		s.scopes[scope] = c
	}
	return c
}

// Issue takes the next number of scope. It implements [guard.Issuer].
//
// It refuses, with an [*Error], if the scope has no counter, if the counter was deleted
// (bypassing s3fence) or copied from elsewhere, if it was replaced while this process
// knew the old one, or if it was rolled back. For an exclusive scope, see
// [ExclusiveIssuer].
func (s *S3) Issue(ctx context.Context, scope string) (guard.Token, error) {
	return s.issue(ctx, scope, guard.Record{})
}

// IssueAfter is like [DynamoDB.IssueAfter], with the requests of Issue.
func (s *S3) IssueAfter(ctx context.Context, claim guard.Record) (guard.Token, error) {
	return s.issue(ctx, claim.Scope, claim)
}

func (s *S3) issue(ctx context.Context, scope string, claim guard.Record) (guard.Token, error) {
	if err := engine.CheckScope(scope); err != nil {
		return guard.Token{}, err
	}
	return takeAfterLeaseExpiry(ctx, s, scope, func() (guard.Token, error) { return s.take(ctx, scope, claim) })
}

// take takes one number for each caller that is waiting.
func (s *S3) take(ctx context.Context, scope string, claim guard.Record) (guard.Token, error) {
	if err := ctx.Err(); err != nil {
		return guard.Token{}, err
	}
	c := s.scopeState(scope)
	me := &waiter{ctx, claim, make(chan issued, 1)}
	c.wait(me)
	select {
	case i := <-me.done:
		return i.token, i.err
	case <-ctx.Done():
		return guard.Token{}, ctx.Err()
	case c.gate <- struct{}{}:
	}
	defer func() { <-c.gate }()
	select {
	case i := <-me.done: // the previous holder of the lock took our number too
		return i.token, i.err
	default:
	}

	group := c.take()
	refused := func(st counterState) error {
		for _, w := range group {
			if err := s.checkNotBehind(st, w.claim); err != nil {
				return err
			}
		}
		return s.checkLeaseFree(st)
	}
	if refused(c.last.state) != nil {
		c.last = counterReading{} // our last write may no longer be current
	}
	state, err := s.swap(ctx, scope, c, s.ifTrusted(scope, c, func(st *counterState) error {
		if err := refused(*st); err != nil {
			return err
		}
		if st.Number > math.MaxInt64-int64(len(group)) {
			return s.refuse(scope, nil, fmt.Sprintf("the counter has reached %d, and the last number is %d", st.Number, int64(math.MaxInt64)),
				OtherScope)
		}
		st.Number += int64(len(group))
		return nil
	}))
	if err != nil && ctx.Err() != nil {
		// Only this caller's context ended. The others are still waiting.
		c.wait(group...)
		return guard.Token{}, err
	}
	for i, w := range group {
		if err != nil {
			w.done <- issued{err: err}
			continue
		}
		tok, err := state.token(state.Number - int64(len(group)-1-i))
		w.done <- issued{tok, err}
	}
	i := <-me.done
	return i.token, i.err
}

// checkNotBehind refuses a counter that is below a claim with the same issuer id.
func (s *S3) checkNotBehind(st counterState, claim guard.Record) error {
	if claim.Issuer.String() == st.Issuer && st.Number < claim.Number {
		refusal := Behind(s.source(), st.Number, claim)
		if !engine.IsLeft(&claim) {
			refusal.Cures = s.healAndRaise(claim.Scope)
		}
		return refusal
	}
	return nil
}

// healAndRaise returns the fixes for a counter that was read at an earlier number, as one that is
// split over MinIO's drives can be. Such a counter can't be raised until it is healed.
func (s *S3) healAndRaise(scope string) []guard.Cure {
	return []guard.Cure{engine.Fix(storefault.Split(s.store.URL(s.key(scope)))), reconcileCure(scope)}
}

func (s *s3Scope) wait(w ...*waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, w...)
}

// take returns all callers that are still waiting.
func (s *s3Scope) take() (group []*waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.waiting {
		if w.ctx.Err() == nil {
			group = append(group, w)
		}
	}
	s.waiting = nil
	return group
}

// CreateScope creates the scope's counter with a fresh issuer id. An existing counter is
// never reset: its id is returned, and created is false. If the bucket keeps versions, a
// counter that was deleted (bypassing s3fence) is refused.
func (s *S3) CreateScope(ctx context.Context, scope string) (id guard.IssuerID, created bool, err error) {
	if err := engine.CheckScope(scope); err != nil {
		return id, false, err
	}
	fresh, err := engine.NewIssuerID(s.rand)
	if err != nil {
		return id, false, err
	}
	c := s.scopeState(scope)
	if err := c.lock(ctx); err != nil {
		return id, false, err
	}
	defer c.unlock()
	c.last = counterReading{} // to read the current state
	state, err := s.swap(ctx, scope, c, func(at counterReading) (counterState, error) {
		if !at.exists && !at.marker && c.known.issuer == (guard.IssuerID{}) {
			return s.state(scope, fresh, 0), nil
		}
		if err := s.checkCounter(scope, c, at); err != nil {
			return counterState{}, err
		}
		return at.state, errUnchanged
	})
	if err != nil {
		return id, false, err
	}
	id, err = engine.ParseIssuerID(state.Issuer)
	return id, id == fresh, err
}

func (s *S3) state(scope string, id guard.IssuerID, number int64) counterState {
	return counterState{Format: counterFormat, Scope: scope, Issuer: id.String(), Number: number, URL: s.store.URL(s.key(scope))}
}

// Peek returns the issuer id of the scope's counter and the last number that it issued, 0
// for none. It takes no number.
//
// It returns the stored state even if [S3.Issue] refuses the counter because it may have
// been rolled back. It refuses, with an [*Error], if the scope has no counter, or a
// damaged one.
func (s *S3) Peek(ctx context.Context, scope string) (guard.IssuerID, int64, error) {
	if err := engine.CheckScope(scope); err != nil {
		return guard.IssuerID{}, 0, err
	}
	failures := 0
	at, err := s.readState(ctx, scope, &failures)
	if err != nil {
		return guard.IssuerID{}, 0, err
	}
	if err := s.checkIntact(scope, at); err != nil {
		return guard.IssuerID{}, 0, err
	}
	id, err := engine.ParseIssuerID(at.state.Issuer)
	return id, at.state.Number, err
}

// Home implements [ExclusiveIssuer] with one read. The result is cached, which saves a
// read when the next token is issued.
func (s *S3) Home(ctx context.Context, scope string) (string, error) {
	if err := engine.CheckScope(scope); err != nil {
		return "", err
	}
	c := s.scopeState(scope)
	if err := c.lock(ctx); err != nil {
		return "", err
	}
	defer c.unlock()
	failures := 0
	at, err := s.readState(ctx, scope, &failures)
	if err != nil || !at.exists {
		return "", err
	}
	if s.checkCounter(scope, c, at) == nil && at.etag != "" {
		c.last = at
	}
	return at.state.home(), s.checkIntact(scope, at)
}

// Reconcile implements [Reconciler]. It also binds the counter to its current location.
//
// It refuses, with an [*Error], a damaged counter, and a missing one if o names no issuer
// id.
func (s *S3) Reconcile(ctx context.Context, scope string, o ReconcileOptions) (Reconciled, error) {
	if err := CheckReconcile(o, scope); err != nil {
		return Reconciled{}, err
	}
	c := s.scopeState(scope)
	if err := c.lock(ctx); err != nil {
		return Reconciled{}, err
	}
	defer c.unlock()
	c.last = counterReading{}
	var r Reconciled
	state, err := s.swap(ctx, scope, c, func(at counterReading) (st counterState, err error) {
		var before *Counter
		moved := false
		if at.exists {
			if err := s.checkIntact(scope, at); err != nil {
				return st, err
			}
			st = at.state
			moved = at.state.URL != s.store.URL(s.key(scope))
			before = new(st.counter())
		}
		if r, err = o.plan(before, moved, c.known); err != nil {
			return st, s.refuse(scope, nil, err.Error(), ReconcileCures(o, scope, before, at.marker)...)
		}
		if !r.Changed || o.DryRun {
			return st, errUnchanged
		}
		next := s.state(scope, r.After.Issuer, r.After.Number)
		next.rest = st.rest
		next.setKind(r.After)
		return next, nil
	})
	if err != nil {
		return Reconciled{}, err
	}
	if !o.DryRun {
		c.known = counter{r.After.Issuer, max(r.After.Number, state.Number)}
	}
	return r, nil
}

func (s *S3) key(scope string) string { return engine.ScopeKey(s.prefix, "counters", scope) }

func (s *S3) refuse(scope string, err error, detail string, cures ...guard.Cure) error {
	return &Error{Source: s.source(), Scope: scope, Detail: detail, Cures: cures, Err: err, own: true}
}

func (s *S3) source() string { return strings.TrimSuffix(s.store.URL(s.prefix), "/") }

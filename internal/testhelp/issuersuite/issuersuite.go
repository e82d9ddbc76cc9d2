// Package issuersuite is the conformance suite for issuers. Every engine.Issuer must pass it,
// wherever it stores its counters. You can run it on your own issuer.
package issuersuite

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// An Issuer issues tokens and can create a scope's counter.
type Issuer interface {
	engine.Issuer
	CreateScope(ctx context.Context, scope string) (id engine.IssuerID, created bool, err error)
}

// A Peeker can read a counter's current value. The interface is optional.
type Peeker interface {
	// Peek returns the scope's issuer id and the last number that it issued, 0 for none. It
	// takes no number and creates no counter.
	Peek(ctx context.Context, scope string) (engine.IssuerID, int64, error)
}

// A Harness says how to reach the issuer under test.
type Harness struct {
	// Open returns a new client for the same counters, as another process would have.
	Open func(t *testing.T) Issuer
	// MadeOnUse reports whether a scope's counter is created on first use.
	MadeOnUse bool
	// Crash stops the counters' backend as a power cut would, and restarts it. Existing clients
	// must keep working. If Crash is nil, the crash test is skipped.
	Crash func(t *testing.T)
	// Callers is the number of concurrent callers, and Each the number of tokens per caller.
	// Default: 64 and 200.
	Callers, Each int
}

const defaultCallers = 64

// Run runs the suite.
func Run(t *testing.T, h Harness) {
	if h.Callers == 0 {
		h.Callers = defaultCallers
		h.Each = 200
	}
	t.Run("rises", h.rises)
	t.Run("created once", h.createdOnce)
	t.Run("scopes are independent", h.scopesApart)
	t.Run("no counter", h.noCounter)
	t.Run("invalid scope", h.invalidScope)
	t.Run("canceled", h.canceled)
	t.Run("peek", h.peek)
	t.Run("claimed", h.claimed)
	t.Run("reconcile", h.reconcile)
	t.Run("reconcile under issuers", h.reconcileUnderIssuers)
	t.Run("all distinct", h.allDistinct)
	t.Run("crash", h.crash)
}

// scope creates the counter of a scope named after the test.
func (h Harness) scope(t *testing.T, iss Issuer) string {
	t.Helper()
	s := "suite/" + strings.NewReplacer(" ", "-", "#", "-").Replace(t.Name())
	if len(s) > engine.MaxScope {
		s = s[len(s)-engine.MaxScope:]
	}
	if _, _, err := iss.CreateScope(t.Context(), s); err != nil {
		t.Fatalf("create scope: %v", err)
	}
	return s
}

func issue(t *testing.T, iss Issuer, scope string) engine.Token {
	t.Helper()
	tok, err := iss.Issue(t.Context(), scope)
	if err != nil {
		t.Fatalf("issue: %v", err)
	}
	if tok.Scope() != scope {
		t.Fatalf("asked for %s, got %s", scope, tok)
	}
	return tok
}

func (h Harness) rises(t *testing.T) {
	a := h.Open(t)
	b := h.Open(t)
	scope := h.scope(t, a)
	last := issue(t, a, scope)
	if last.Number() != 1 {
		t.Errorf("a new counter begins with %d", last.Number())
	}
	for i := range 20 {
		iss := a
		if i%3 == 0 {
			iss = b
		}
		tok := issue(t, iss, scope)
		if tok.Number() <= last.Number() || tok.Issuer() != last.Issuer() {
			t.Fatalf("%s after %s", tok, last)
		}
		last = tok
	}
}

func (h Harness) createdOnce(t *testing.T) {
	a := h.Open(t)
	scope := h.scope(t, a)
	tok := issue(t, a, scope)
	id, created, err := h.Open(t).CreateScope(t.Context(), scope)
	if err != nil || created || id != tok.Issuer() {
		t.Errorf("create again: id %s, created %v, %v; the counter's id is %s", id, created, err, tok.Issuer())
	}
	if next := issue(t, a, scope); next.Number() <= tok.Number() {
		t.Errorf("%s after %s", next, tok)
	}
	fresh := scope + "/fresh"
	ids := make(chan engine.IssuerID, 8)
	var wg sync.WaitGroup
	var mu sync.Mutex
	made := 0
	for range cap(ids) {
		iss := h.Open(t)
		wg.Go(func() {
			id, created, err := iss.CreateScope(t.Context(), fresh)
			if err != nil {
				t.Errorf("concurrent create: %v", err)
			}
			ids <- id
			mu.Lock()
			defer mu.Unlock()
			if created {
				made++
			}
		})
	}
	wg.Wait()
	want := issue(t, a, fresh).Issuer()
	for range cap(ids) {
		if id := <-ids; id != want {
			t.Errorf("got id %s, but the counter has %s", id, want)
		}
	}
	if made != 1 {
		t.Errorf("%d callers made one counter", made)
	}
}

func (h Harness) scopesApart(t *testing.T) {
	iss := h.Open(t)
	one := h.scope(t, iss)
	two := one + "/two"
	if _, _, err := iss.CreateScope(t.Context(), two); err != nil {
		t.Fatal(err)
	}
	issue(t, iss, one)
	issue(t, iss, one)
	tok := issue(t, iss, two)
	if tok.Number() != 1 || tok.Issuer() == issue(t, iss, one).Issuer() {
		t.Errorf("the second scope began with %s", tok)
	}
}

func (h Harness) noCounter(t *testing.T) {
	tok, err := h.Open(t).Issue(t.Context(), "suite/never-made")
	if h.MadeOnUse {
		if err != nil || tok.Number() != 1 {
			t.Errorf("got %s, %v", tok, err)
		}
		return
	}
	if !errors.Is(err, engine.ErrIssuerRefuses) || !tok.IsZero() {
		t.Errorf("got %s, %v", tok, err)
	}
}

func (h Harness) invalidScope(t *testing.T) {
	iss := h.Open(t)
	for _, scope := range []string{"", "a b", "a:b", "ü", strings.Repeat("x", engine.MaxScope+1)} {
		if tok, err := iss.Issue(t.Context(), scope); !errors.Is(err, engine.ErrInvalid) || !tok.IsZero() {
			t.Errorf("issue %q: %s, %v", scope, tok, err)
		}
		if _, _, err := iss.CreateScope(t.Context(), scope); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("create %q: %v", scope, err)
		}
	}
}

func (h Harness) canceled(t *testing.T) {
	iss := h.Open(t)
	scope := h.scope(t, iss)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if tok, err := iss.Issue(ctx, scope); !errors.Is(err, context.Canceled) || !tok.IsZero() {
		t.Errorf("got %s, %v", tok, err)
	}
	issue(t, iss, scope)
}

// peek checks that Peek changes nothing and sees the numbers that any client took.
func (h Harness) peek(t *testing.T) {
	iss := h.Open(t)
	other := h.Open(t)
	p, ok := other.(Peeker)
	if !ok {
		t.Skip("left out: the issuer is not a Peeker")
	}
	scope := h.scope(t, iss)
	var id engine.IssuerID
	for want := range int64(4) {
		for range 2 {
			got, n, err := p.Peek(t.Context(), scope)
			if err != nil || n != want || got == (engine.IssuerID{}) || (want > 0 && got != id) {
				t.Fatalf("peek: issuer %s, %d, %v; want %s, %d", got, n, err, id, want)
			}
			id = got
		}
		if tok := issue(t, iss, scope); tok.Number() != want+1 || tok.Issuer() != id {
			t.Fatalf("after a peek at %d: %s", want, tok)
		}
	}
	for range 2 {
		if _, n, err := p.Peek(t.Context(), "suite/never-peeked"); !errors.Is(err, engine.ErrIssuerRefuses) || n != 0 {
			t.Errorf("no counter: %d, %v", n, err)
		}
	}
	if _, _, err := p.Peek(t.Context(), "a b"); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("invalid scope: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, n, err := p.Peek(ctx, scope); !errors.Is(err, context.Canceled) || n != 0 {
		t.Errorf("canceled: %d, %v", n, err)
	}
}

// claimed checks the counter against claims. A claim above the counter means that the counter
// was rolled back, so no number is taken.
func (h Harness) claimed(t *testing.T) {
	iss := h.Open(t)
	other := h.Open(t)
	scope := h.scope(t, other)
	first := issue(t, other, scope)
	claim := engine.Record{Issuer: first.Issuer(), Scope: scope, Number: first.Number() + 1, Sequence: 1}
	for range 3 {
		if tok, err := iss.IssueAfter(t.Context(), claim); !errors.Is(err, engine.ErrIssuerRefuses) || !tok.IsZero() {
			t.Errorf("below the claim: %s, %v", tok, err)
		}
	}
	claim.Number--
	if tok, err := iss.IssueAfter(t.Context(), claim); err != nil || tok.Number() != first.Number()+1 {
		t.Errorf("at the claim: %s, %v", tok, err)
	}
	claim.Number = issue(t, other, scope).Number() // iss has not seen this number
	if tok, err := iss.IssueAfter(t.Context(), claim); err != nil || tok.Number() != claim.Number+1 {
		t.Errorf("at the claim of another process's number: %s, %v", tok, err)
	}
	claim.Issuer = engine.IssuerID{1, 2, 3}
	claim.Number = 1000
	if tok, err := iss.IssueAfter(t.Context(), claim); err != nil || tok.Number() != first.Number()+4 {
		t.Errorf("of another counter, which is for the caller to find: %s, %v", tok, err)
	}
}

// distinct checks that no number was issued twice, and that each caller's numbers
// increase. It returns how many there are.
func distinct(t *testing.T, taken [][]int64) int {
	t.Helper()
	owner := make(map[int64]int)
	for i, ns := range taken {
		last := int64(0)
		for _, n := range ns {
			if by, twice := owner[n]; twice {
				t.Fatalf("callers %d and %d both got %d", by, i, n)
			}
			owner[n] = i
			if n <= last {
				t.Fatalf("caller %d got %d after %d", i, n, last)
			}
			last = n
		}
	}
	return len(owner)
}

func (h Harness) allDistinct(t *testing.T) {
	first := h.Open(t)
	scope := h.scope(t, first)
	seen := make([][]int64, h.Callers)
	var wg sync.WaitGroup
	for i := range h.Callers {
		iss := first
		if i%8 == 0 {
			iss = h.Open(t)
		}
		wg.Go(func() {
			for range h.Each {
				tok, err := iss.Issue(t.Context(), scope)
				if err != nil {
					t.Errorf("caller %d: %v", i, err)
					return
				}
				seen[i] = append(seen[i], tok.Number())
			}
		})
	}
	wg.Wait()
	n := distinct(t, seen)
	if want := h.Callers * h.Each; n != want {
		t.Errorf("%d tokens, want %d", n, want)
	}
}

// crash takes numbers while the backend is killed. The next number must be higher than every
// number returned before.
func (h Harness) crash(t *testing.T) {
	if h.Crash == nil {
		t.Skip("left out: the harness can't crash this issuer")
	}
	iss := h.Open(t)
	scope := h.scope(t, iss)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := make(map[int64]bool)
	var highest int64
	enough := make(chan struct{})
	for range 8 {
		wg.Go(func() {
			for ctx.Err() == nil {
				tok, err := iss.Issue(ctx, scope)
				if err != nil {
					continue // killed meanwhile; no token was issued
				}
				mu.Lock()
				if seen[tok.Number()] {
					t.Errorf("%d was issued twice", tok.Number())
				}
				seen[tok.Number()] = true
				highest = max(highest, tok.Number())
				if len(seen) == 100 {
					close(enough)
				}
				mu.Unlock()
			}
		})
	}
	<-enough
	h.Crash(t)
	cancel()
	wg.Wait()
	if tok := issue(t, h.Open(t), scope); tok.Number() <= highest {
		t.Errorf("%d after a crash, but %d was issued before it", tok.Number(), highest)
	}
}

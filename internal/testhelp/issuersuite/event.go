package issuersuite

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// An EventIssuer recognises redelivered events.
type EventIssuer interface {
	Issuer
	engine.EventIssuer
}

// RunEvents runs the suite for events. The harness opens EventIssuers.
func RunEvents(t *testing.T, h Harness) {
	t.Run("same token", h.eventSameToken)
	t.Run("ids are independent", h.eventIDsApart)
	t.Run("no counter", h.eventNoCounter)
	t.Run("limit", h.eventLimit)
	t.Run("bad calls", h.eventBadCalls)
	t.Run("at once", h.eventsAtOnce)
	t.Run("counter recreated", h.eventCounterRecreated)
	t.Run("crash", h.eventCrash)
}

func (h Harness) events(t *testing.T) EventIssuer {
	t.Helper()
	e, ok := h.Open(t).(EventIssuer)
	if !ok {
		t.Fatal("the issuer does not support events")
	}
	return e
}

func issueFor(t *testing.T, iss EventIssuer, scope, event string) engine.Token {
	t.Helper()
	tok, err := iss.IssueFor(t.Context(), scope, event)
	if err != nil {
		t.Fatalf("issue for %q: %v", event, err)
	}
	if tok.Scope() != scope {
		t.Fatalf("asked for %s, got %s", scope, tok)
	}
	return tok
}

// eventSameToken: an event keeps its place, whatever was issued in between.
func (h Harness) eventSameToken(t *testing.T) {
	a := h.events(t)
	b := h.events(t)
	scope := h.scope(t, a)
	before := issue(t, a, scope)
	first := issueFor(t, a, scope, "A")
	if first.Number() <= before.Number() || first.Issuer() != before.Issuer() {
		t.Errorf("A has %s after %s", first, before)
	}
	second := issueFor(t, b, scope, "B")
	if second.Number() <= first.Number() {
		t.Errorf("B has %s after A's %s", second, first)
	}
	for range 3 {
		for _, iss := range []EventIssuer{a, b, h.events(t)} {
			if tok := issueFor(t, iss, scope, "A"); tok != first {
				t.Errorf("A again has %s, and had %s", tok, first)
			}
			if tok := issueFor(t, iss, scope, "B"); tok != second {
				t.Errorf("B again has %s, and had %s", tok, second)
			}
		}
	}
	if tok := issue(t, b, scope); tok.Number() <= second.Number() {
		t.Errorf("%s was issued after B's %s", tok, second)
	}
}

// eventIDsApart: ids are distinguished byte by byte, and by scope.
func (h Harness) eventIDsApart(t *testing.T) {
	iss := h.events(t)
	scope := h.scope(t, iss)
	other := scope + "/2"
	if _, _, err := iss.CreateScope(t.Context(), other); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("bucket/key/", 400)
	ids := []string{"A", "a", "A ", " A", "A\n", "A\x00", "A\x00B", "ü", "u\u0308", "\xff\xfe", "counter", long, long + "1"}
	seen := map[engine.Token]string{}
	for _, id := range ids {
		for _, scope := range []string{scope, other} {
			tok := issueFor(t, iss, scope, id)
			if with, twice := seen[tok]; twice {
				t.Errorf("%q and %q both have %s", id, with, tok)
			}
			seen[tok] = id
			if again := issueFor(t, iss, scope, id); again != tok {
				t.Errorf("%q again has %s, and had %s", id, again, tok)
			}
		}
	}
}

// eventLimit: a token that reaches the context's limit is not recorded.
func (h Harness) eventLimit(t *testing.T) {
	iss := h.events(t)
	scope := h.scope(t, iss)
	next := issue(t, iss, scope).Number() + 1
	if tok, err := iss.IssueFor(engine.WithRecordLimit(t.Context(), next), scope, "A"); err == nil || !tok.IsZero() {
		t.Errorf("at the limit: %s, %v", tok, err)
	}
	later := issue(t, iss, scope)
	tok, err := iss.IssueFor(engine.WithRecordLimit(t.Context(), later.Number()+2), scope, "A")
	if err != nil || tok.Number() <= later.Number() {
		t.Errorf("below the limit: %s, %v, after %s", tok, err, later)
	}
}

func (h Harness) eventNoCounter(t *testing.T) {
	iss := h.events(t)
	tok, err := iss.IssueFor(t.Context(), "suite/no-events", "A")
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

func (h Harness) eventBadCalls(t *testing.T) {
	iss := h.events(t)
	scope := h.scope(t, iss)
	for _, bad := range [][2]string{{scope, ""}, {"", "A"}, {"a b", "A"}, {strings.Repeat("x", engine.MaxScope+1), "A"}} {
		if tok, err := iss.IssueFor(t.Context(), bad[0], bad[1]); !errors.Is(err, engine.ErrInvalid) || !tok.IsZero() {
			t.Errorf("scope %q, event %q: %s, %v", bad[0], bad[1], tok, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if tok, err := iss.IssueFor(ctx, scope, "A"); !errors.Is(err, context.Canceled) || !tok.IsZero() {
		t.Errorf("canceled: %s, %v", tok, err)
	}
	issueFor(t, iss, scope, "A")
}

// eventsAtOnce: an event that is delivered to many callers concurrently gets one token,
// which no other event shares.
func (h Harness) eventsAtOnce(t *testing.T) {
	DeliverAtOnce(t, h.events(t), func() EventIssuer { return h.events(t) }, cmp.Or(h.Callers, defaultCallers))
}

// DeliverAtOnce delivers four events concurrently to callers, some of which
// have a client of their own, and checks that each event has one token.
func DeliverAtOnce(t *testing.T, first EventIssuer, another func() EventIssuer, callers int) {
	t.Helper()
	scope := Harness{}.scope(t, first)
	events := []string{"A", "B", "C", "D"}
	got := make([]map[string]engine.Token, callers)
	start := make(chan struct{})
	var wg sync.WaitGroup
	for i := range callers {
		iss := first
		if i%8 == 0 {
			iss = another()
		}
		got[i] = map[string]engine.Token{}
		wg.Go(func() {
			<-start
			for j := range events {
				event := events[(i+j)%len(events)]
				tok, err := iss.IssueFor(t.Context(), scope, event)
				if err != nil {
					t.Errorf("caller %d: %v", i, err)
					return
				}
				got[i][event] = tok
			}
		})
	}
	close(start)
	wg.Wait()
	seen := map[engine.Token]string{}
	for _, event := range events {
		tok := issueFor(t, first, scope, event)
		for i, g := range got {
			if g[event] != tok {
				t.Errorf("caller %d got %s for event %s, which has %s", i, g[event], event, tok)
			}
		}
		if with, twice := seen[tok]; twice {
			t.Errorf("events %s and %s both have %s", event, with, tok)
		}
		seen[tok] = event
	}
}

// eventCounterRecreated: a token from a previous counter is never returned.
func (h Harness) eventCounterRecreated(t *testing.T) {
	r := h.reconciler(t)
	iss := h.events(t)
	scope := h.scope(t, iss)
	first := issueFor(t, iss, scope, "A")
	other := engine.IssuerID{1, 2, 3}
	for _, id := range []engine.IssuerID{other, first.Issuer()} {
		reconcile(t, r, scope, issuer.ReconcileOptions{Issuer: id})
		// Clients that knew the counter's old id refuse it in any case.
		tok, err := h.events(t).IssueFor(t.Context(), scope, "A")
		switch {
		case id == other && (!errors.Is(err, engine.ErrIssuerRefuses) || !tok.IsZero()):
			t.Errorf("with another issuer id: %s, %v", tok, err)
		case id == first.Issuer() && (err != nil || tok != first):
			t.Errorf("with its own issuer id again: %s, %v, and it had %s", tok, err, first)
		}
	}
}

// eventCrash: every returned token survives a crash.
func (h Harness) eventCrash(t *testing.T) {
	if h.Crash == nil {
		t.Skip("left out: the harness can't crash this issuer")
	}
	iss := h.events(t)
	scope := h.scope(t, iss)
	tokens := map[string]engine.Token{}
	for _, event := range []string{"A", "B", "C"} {
		tokens[event] = issueFor(t, iss, scope, event)
	}
	h.Crash(t)
	for event, tok := range tokens {
		if again := issueFor(t, h.events(t), scope, event); again != tok {
			t.Errorf("%s has %s after a crash, and had %s", event, again, tok)
		}
	}
	if tok := issueFor(t, iss, scope, "D"); tok.Number() <= tokens["C"].Number() {
		t.Errorf("D has %s after a crash, C had %s", tok, tokens["C"])
	}
}

package engine_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// counter is an issuer in memory, which is what an issuer must never be.
type counter struct {
	mu   sync.Mutex
	id   engine.IssuerID
	last int64
	err  error
}

func (c *counter) Issue(_ context.Context, scope string) (engine.Token, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return engine.Token{}, c.err
	}
	c.last++
	return engine.Counter{Issuer: c.id, Home: memHome}.Token(scope, c.last)
}

func (c *counter) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return c.Issue(ctx, claim.Scope)
}

func TestSessionWithoutAToken(t *testing.T) {
	g := newGuard(mems3.New())
	if _, err := g.ResumeSession(t.Context(), engine.Token{}, nil); !errors.Is(err, engine.ErrMissingToken) {
		t.Errorf("%v", err)
	}
	if _, err := g.OpenSession(t.Context(), &counter{}, "no scope", nil); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("%v", err)
	}
	if _, err := g.ResumeSession(t.Context(), token(t, 1), &engine.SessionOptions{LastSequence: -1}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("%v", err)
	}
}

func TestSession(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		iss := &counter{id: jobIssuerID, last: 4}
		s, err := e.guard(nil).OpenSession(e.Context(), iss, "job", nil)
		if err != nil {
			e.Fatal(err)
		}
		if s.Token().Number() != 5 {
			e.Errorf("%+v", s.Token())
		}
		if r, err := e.guard(nil).Claimed(e.Context(), "job"); err != nil || r.Number != 5 {
			e.Errorf("claimed %+v, %v", r, err)
		}
		// Many writes of one key by one owner, sequential and concurrent.
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if _, err := s.Put(e.Context(), "out/status", engine.Bytes([]byte("x")), nil); err != nil {
					e.Error(err)
				}
				if _, err := s.Put(e.Context(), "out/other", engine.Bytes([]byte("y")), nil); err != nil {
					e.Error(err)
				}
			})
		}
		wg.Wait()
		if _, err := s.Delete(e.Context(), "out/status", nil); err != nil {
			e.Error(err)
		}
		res, err := s.Put(e.Context(), "out/status", engine.Bytes([]byte("again")), nil)
		if err != nil || res.Record.Fence() != (engine.Fence{Number: 5, Sequence: 42}) {
			e.Errorf("%+v, %v", res, err)
		}
		if _, err := s.Put(e.Context(), "out/k", engine.Bytes(nil), &engine.PutOptions{Sequence: 3}); !errors.Is(err, engine.ErrInvalid) {
			e.Errorf("a sequence of one's own: %v", err)
		}

		// The next owner ends it, everywhere.
		if _, err := e.guard(nil).OpenSession(e.Context(), iss, "job", nil); err != nil {
			e.Fatal(err)
		}
		_, err = s.Put(e.Context(), "out/untouched", engine.Bytes(nil), nil)
		wantRefusal(e.T, err, engine.ErrStale)
		_, err = e.guard(nil).ResumeSession(e.Context(), s.Token(), nil)
		wantRefusal(e.T, err, engine.ErrStale)
	})
}

// The scope fence detects a counter that was restored from a backup or recreated.
func TestSessionWitnessesTheCounter(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimEnds(e.guard(nil), 50, false, engine.Claimed)
		iss := &counter{id: jobIssuerID, last: 48}
		for range 2 {
			_, err := e.guard(nil).OpenSession(e.Context(), iss, "job", nil)
			if r := wantRefusal(e.T, err, engine.ErrIssuerRefuses); r.Claim.Number != 50 {
				e.Errorf("%+v", r)
			}
		}
		if s, err := e.guard(nil).OpenSession(e.Context(), iss, "job", nil); err != nil || s.Token().Number() != 51 {
			e.Errorf("%v", err)
		}
		_, err := e.guard(nil).OpenSession(e.Context(), &counter{id: engine.IssuerID{3}, last: 90}, "job", nil)
		wantRefusal(e.T, err, engine.ErrIssuerMismatch)
		_, err = e.guard(nil).OpenSession(e.Context(), &counter{err: engine.ErrIssuerRefuses}, "job", nil)
		if !errors.Is(err, engine.ErrIssuerRefuses) {
			e.Errorf("%v", err)
		}
	})
}

// Two sessions open at once: the later token wins the scope, and neither reports the counter
// as rolled back.
func TestSessionOvertaken(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		iss := &counter{id: jobIssuerID}
		e.store.Before = func(op, key string) error {
			if op == "put" {
				e.store.Before = nil
				if _, err := e.guard(nil).OpenSession(e.Context(), iss, "job", nil); err != nil {
					e.Error(err)
				}
			}
			return nil
		}
		_, err := e.guard(nil).OpenSession(e.Context(), iss, "job", nil)
		wantRefusal(e.T, err, engine.ErrStale)
	})
}

func TestSessionLockEndsWithItsContext(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s, err := e.guard(nil).ResumeSession(e.Context(), e.token(1), nil)
		if err != nil {
			e.Fatal(err)
		}
		e.store.Before = func(op, key string) error {
			if op != "put" || key != "out/k" {
				return nil
			}
			ctx, cancel := context.WithCancel(e.Context())
			cancel()
			if _, err := s.Put(ctx, "out/k", engine.Bytes(nil), nil); !errors.Is(err, context.Canceled) {
				e.Errorf("%v", err)
			}
			return nil
		}
		if _, err := s.Put(e.Context(), "out/k", engine.Bytes(nil), nil); err != nil {
			e.Error(err)
		}
	})
}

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
	return engine.NewToken(c.id, scope, c.last)
}

func (c *counter) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return c.Issue(ctx, claim.Scope)
}

func TestSession(t *testing.T) {
	m := mems3.New()
	m.Bucket.UniqueETags = true
	iss := &counter{id: testIssuer, last: 4}
	s, err := claiming(m, 0).OpenSession(t.Context(), iss, testScope, nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.Token().Number() != 5 {
		t.Errorf("%+v", s.Token())
	}
	if r, err := claiming(m, 0).Claimed(t.Context(), testScope); err != nil || r.Number != 5 {
		t.Errorf("claimed %+v, %v", r, err)
	}
	// Many writes of one key by one owner, sequential and concurrent.
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if _, err := s.Put(t.Context(), "status", engine.Bytes([]byte("x")), nil); err != nil {
				t.Error(err)
			}
			if _, err := s.Put(t.Context(), "other", engine.Bytes([]byte("y")), nil); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if _, err := s.Delete(t.Context(), "status", nil); err != nil {
		t.Error(err)
	}
	res, err := s.Put(t.Context(), "status", engine.Bytes([]byte("again")), nil)
	if err != nil || res.Record.Fence() != (engine.Fence{Number: 5, Sequence: 42}) {
		t.Errorf("%+v, %v", res, err)
	}
	if _, err := s.Put(t.Context(), "k", engine.Bytes(nil), &engine.PutOptions{Sequence: 3}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("a sequence of one's own: %v", err)
	}

	// The next owner ends it, everywhere.
	if _, err := claiming(m, 0).OpenSession(t.Context(), iss, testScope, nil); err != nil {
		t.Fatal(err)
	}
	old, err := claiming(m, 0).ResumeSession(t.Context(), s.Token(), &engine.SessionOptions{NoClaim: true, LastSequence: 42})
	if err != nil {
		t.Fatal(err)
	}
	_, err = old.Put(t.Context(), "untouched", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrStale)
	_, err = claiming(m, 0).ResumeSession(t.Context(), s.Token(), nil)
	wantRefusal(t, err, engine.ErrStale)
}

// The scope fence detects a counter that was restored from a backup or recreated.
func TestSessionWitnessesTheCounter(t *testing.T) {
	m := mems3.New()
	mustClaim(t, claiming(m, 0), 50)
	iss := &counter{id: testIssuer, last: 48}
	for range 2 {
		_, err := claiming(m, 0).OpenSession(t.Context(), iss, testScope, nil)
		if r := wantRefusal(t, err, engine.ErrIssuerRefuses); r.Claim.Number != 50 {
			t.Errorf("%+v", r)
		}
	}
	if s, err := claiming(m, 0).OpenSession(t.Context(), iss, testScope, nil); err != nil || s.Token().Number() != 51 {
		t.Errorf("%v", err)
	}
	_, err := claiming(m, 0).OpenSession(t.Context(), &counter{id: engine.IssuerID{3}, last: 90}, testScope, nil)
	wantRefusal(t, err, engine.ErrIssuerMismatch)
	_, err = claiming(m, 0).OpenSession(t.Context(), &counter{err: engine.ErrIssuerRefuses}, testScope, nil)
	if !errors.Is(err, engine.ErrIssuerRefuses) {
		t.Errorf("%v", err)
	}
}

// Two sessions open at once: the later token wins the scope, and neither reports the counter
// as rolled back.
func TestSessionOvertaken(t *testing.T) {
	m := mems3.New()
	iss := &counter{id: testIssuer}
	m.Before = func(op, key string) error {
		if op == "put" {
			m.Before = nil
			if _, err := claiming(m, 0).OpenSession(t.Context(), iss, testScope, nil); err != nil {
				t.Error(err)
			}
		}
		return nil
	}
	_, err := claiming(m, 0).OpenSession(t.Context(), iss, testScope, nil)
	wantRefusal(t, err, engine.ErrStale)
}

func TestSessionWithoutAToken(t *testing.T) {
	g := claiming(mems3.New(), 0)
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

func TestSessionLockEndsWithItsContext(t *testing.T) {
	m := mems3.New()
	s, err := claiming(m, 0).ResumeSession(t.Context(), token(t, 1), nil)
	if err != nil {
		t.Fatal(err)
	}
	m.Before = func(op, key string) error {
		if op != "put" {
			return nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := s.Put(ctx, "k", engine.Bytes(nil), nil); !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
		return nil
	}
	if _, err := s.Put(t.Context(), "k", engine.Bytes(nil), nil); err != nil {
		t.Error(err)
	}
}

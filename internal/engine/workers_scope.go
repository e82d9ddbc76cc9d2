package engine

// This file takes the tokens of a shared scope, and checks its counter.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// A SharedScope is a shared scope that a Guard has opened. The Guard can then write with the scope's tokens, wherever
// they were taken. It is safe for concurrent use.
type SharedScope struct {
	g       *Guard
	holder  *holder
	id      IssuerID
	counter Issuer
	table   WorkerTable
	// opened is the fence with which the scope was opened, and given the issuer that was asked for it.
	opened *ExclusiveScope
	given  Issuer

	// refused is set once the counter was found to be unusable. The scope may have been left, or moved to another table.
	refused atomic.Bool
	// rollback is set once this process has seen that the counter was rolled back.
	rollback atomic.Pointer[rollback]

	verifying *jointCall
	verified  atomic.Pointer[verification]
}

// A rollback is the refusal of every token until a repair changes the floor. Other processes may advance the counter
// meanwhile, but that does not show that it has passed every number that it had issued.
type rollback struct {
	refusal error
	floor   int64
}

// A verification says when the counter was last found to be the one of a fence with this floor.
type verification struct {
	floor int64
	at    time.Time
}

// verificationMaxAge is how long a process that takes no token relies on a verification.
const verificationMaxAge = time.Minute

// Name returns the scope's name.
func (s *SharedScope) Name() string { return s.opened.Scope }

// Fence returns the scope's fence as the Guard has last read it. It must not be changed.
func (s *SharedScope) Fence() *ExclusiveScope {
	if f := s.holder.last(); f != nil {
		return f
	}
	return s.opened
}

// Outdated reports whether the scope must be opened again, because it was left or its counter was refused.
func (s *SharedScope) Outdated() bool { return s.refused.Load() || IsLeft(s.Fence().Claim()) }

// NoteRollback makes every request for a token fail with refusal, until the scope is repaired.
func (s *SharedScope) NoteRollback(refusal error) {
	s.rollback.CompareAndSwap(nil, &rollback{refusal, s.Fence().Number})
	s.refused.Store(true)
}

// LastIssued is that of the scope's table.
func (s *SharedScope) LastIssued(ctx context.Context, held Record) (int64, error) {
	return s.table.LastIssued(ctx, held)
}

// Issue takes a new token.
func (s *SharedScope) Issue(ctx context.Context) (Token, error) {
	return s.g.issuing(ctx, s.Name(), s.issue)
}

func (s *SharedScope) issue(ctx context.Context) (Token, error) {
	f := s.Fence()
	return s.take(f, func() (Token, error) { return s.counter.Issue(ctx, f.Scope) })
}

// Next returns the token that [SharedScope.Issue] would take now, for a dry run.
func (s *SharedScope) Next(ctx context.Context) (Token, error) {
	f := s.Fence()
	return s.take(f, func() (Token, error) { return s.peek(ctx, 1) })
}

// peek returns the token that lies ahead numbers after the last one that the counter has issued, or else its first.
func (s *SharedScope) peek(ctx context.Context, ahead int64) (Token, error) {
	c, err := s.table.ReadCounter(ctx, s.Name())
	if err != nil {
		return Token{}, err
	}
	return c.Token(s.Name(), max(c.Number+ahead, 1))
}

// take checks the token from issue against f, a fence that was read before the token was issued. An issuer refuses a
// counter that was restored or copied, so a token that passes also verifies the counter.
func (s *SharedScope) take(f *ExclusiveScope, issue func() (Token, error)) (Token, error) {
	if r := s.rollback.Load(); r != nil {
		return Token{}, r.refusal
	}
	tok, err := issue()
	if err == nil {
		err = f.checkIssued(tok)
	}
	switch {
	case err == nil:
		s.verified.Store(&verification{f.Number, time.Now()})
		return tok, nil
	case errors.Is(err, ErrRolledBack):
		s.NoteRollback(err)
	case ReasonOf(err) != "":
		s.refused.Store(true)
	default:
		return Token{}, err
	}
	s.verified.Store(nil) // the items may be lost too, so earlier tokens must not write either
	return Token{}, err
}

// verifyCounter returns an error unless the key items are those that all workers under the fence f use. The items are beside
// the counter, but its id is not enough: a restored table has the same id, and so has the table from which a repair has moved the scope.
func (s *SharedScope) verifyCounter(ctx context.Context, f *ExclusiveScope) error {
	current := func() bool {
		v := s.verified.Load()
		return v != nil && v.floor == f.Number && age(v.at) < verificationMaxAge
	}
	return s.verifying.do(ctx, current, func() error {
		_, err := s.take(f, func() (Token, error) { return s.peek(ctx, 0) })
		return err
	})
}

// checkIssued refuses the counter of a new token that the fence of a shared scope would not admit.
func (s *ExclusiveScope) checkIssued(tok Token) error {
	r := &Refusal{Reason: ErrIssuerRefuses, URL: s.title(), Cures: []Cure{{Kind: CureReconcile, Scope: s.Scope}}}
	_, ofURL := scopename.Bucket(s.Scope)
	switch {
	case tok.Issuer() != s.Issuer && !ofURL: // nothing records where its counter is, so the issuer may be the wrong one
		r.Reason = ErrIssuerMismatch
		r.Detail = fmt.Sprintf("its fence has issuer id %s, but this issuer's counter has %s", s.Issuer, tok.Issuer())
		r.Cures = otherCounter(Record{Issuer: s.Issuer, Scope: s.Scope})
	case tok.Issuer() != s.Issuer || !OfWorkers(tok):
		r.Detail = "its counter was replaced"
	case tok.Number() < s.Number:
		r.Detail = fmt.Sprintf("its counter was rolled back: it issued %d, but had reached %d", tok.Number(), s.Number)
	default:
		return nil
	}
	return r
}

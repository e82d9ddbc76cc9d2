package engine

// This file gives the events of a shared scope their tokens, and keeps those of a FIFO group in order across a repair.

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// urlEventPrefix begins the id under which the token of an event is recorded in a URL scope. It is part of the stored format.
const urlEventPrefix = "1 "

// IssueFor returns the token of an event. After a call of forget, the event's next delivery takes a new one. An event from before
// a repair counts as new, because the floor would refuse its token for ever. An event that a claim had fenced out before the scope was
// converted keeps its token.
//
// The error is [ErrUnsupported] if the scope's counter is in a bucket, which records no events.
func (s *SharedScope) IssueFor(ctx context.Context, event string) (tok Token, forget func(context.Context) error, err error) {
	return s.IssueInGroup(ctx, event, nil)
}

// IssueInGroup is [SharedScope.IssueFor] for the next event of a group, which may be nil.
func (s *SharedScope) IssueInGroup(ctx context.Context, event string, group *EventGroup) (tok Token, forget func(context.Context) error, err error) {
	events, ok := s.counter.(EventIssuer)
	switch {
	case event == "":
		return tok, nil, invalid("an event of scope %s has no id", s.Name())
	case !ok:
		return tok, nil, fmt.Errorf("%w: scope %s keeps its counter in a bucket, which can't record the tokens of events: "+
			"use a handler of S3 changes or a job without an event, or create a scope with a DynamoDB table", ErrUnsupported, s.Name())
	}
	if _, ofURL := scopename.Bucket(s.Name()); ofURL {
		event = urlEventPrefix + event
	}

	tok, err = s.g.issuing(ctx, s.Name(), func(ctx context.Context) (Token, error) {
		return group.issue(ctx, s, func(ctx context.Context) (Token, error) { return s.record(ctx, events, event) })
	})
	return tok, func(ctx context.Context) error { return s.table.ForgetEvent(ctx, tok, event) }, err
}

// record returns the recorded token of an event. It records a new one if there is none, or if that is from before a repair.
func (s *SharedScope) record(ctx context.Context, events EventIssuer, event string) (Token, error) {
	f := s.Fence()
	if r := s.rollback.Load(); r != nil {
		return Token{}, r.refusal
	}
	recorded, err := events.IssueFor(ctx, f.Scope, event)
	switch {
	case err != nil || recorded.Number() >= f.Number:
		return s.take(f, func() (Token, error) { return recorded, err })
	case !f.repairedSince(recorded):
		return recorded, nil // its writes are refused
	}
	return s.take(f, func() (Token, error) {
		if err := s.table.ForgetEvent(ctx, recorded, event); err != nil {
			return Token{}, err
		}
		return events.IssueFor(ctx, f.Scope, event)
	})
}

// repairedSince reports whether tok is below the floor of a repair, and not just below the claim that a conversion has carried.
func (s *ExclusiveScope) repairedSince(tok Token) bool {
	converted := s.Number == s.carried && tok.Issuer() == s.Issuer
	return tok.Number() < s.Number && !converted
}

// An EventGroup has the events of one batch that must stay in order, and may be redelivered together. The zero value is empty.
//
// A redelivery replaces the tokens below a repair's floor. If that floor lay between two recorded tokens of a group, the earlier
// event would then supersede the later one. Removing the later record is no remedy, because a stalled delivery would take a new
// token for it. So such a token is never recorded, and its event fails.
type EventGroup struct {
	mu sync.Mutex
	// lowest has the lowest token from each counter, since a handler may write in several scopes.
	lowest map[IssuerID]Token
}

// issue returns the token that record records in s for the group's next event. g may be nil.
func (g *EventGroup) issue(ctx context.Context, s *SharedScope, record func(context.Context) (Token, error)) (tok Token, err error) {
	if g == nil {
		return record(ctx)
	}
	g.mu.Lock()
	earlier, follows := g.lowest[s.id]
	g.mu.Unlock()
	if follows {
		tok, err = s.recordAfter(ctx, earlier, record)
	} else {
		tok, err = record(ctx)
	}
	if err == nil {
		g.note(tok)
	}
	return tok, err
}

func (g *EventGroup) note(tok Token) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lowest == nil {
		g.lowest = make(map[IssuerID]Token)
	}
	if lowest, ok := g.lowest[tok.Issuer()]; !ok || tok.Number() < lowest.Number() {
		g.lowest[tok.Issuer()] = tok
	}
}

// recordAfter lets record record only a token that no floor can separate from earlier, now or later.
//
// A repair chooses its floor after it has stopped the writers, above all numbers issued until then. So if a read of the fence
// still admits earlier, every later floor is above the numbers that were issued before that read.
func (s *SharedScope) recordAfter(ctx context.Context, earlier Token, record func(context.Context) (Token, error)) (Token, error) {
	checked := earlier
	for {
		tok, err := record(WithRecordLimit(ctx, rules.FloorAbove(checked.Number())))
		if !errors.Is(err, errMayFollowRepair) {
			return tok, err
		}
		if checked, err = s.issue(ctx); err != nil {
			return Token{}, err
		}
		f, err := s.holder.read(ctx)
		if err != nil {
			return Token{}, err
		}
		if f.Number == 0 || f.repairedSince(earlier) {
			return Token{}, f.refuseWorker(recordOf(earlier), f.title())
		}
	}
}

type recordLimitKey struct{}

// WithRecordLimit returns a context in which an [EventIssuer] records only numbers below limit. A context also passes through
// a program's wrapper of the issuer.
func WithRecordLimit(ctx context.Context, limit int64) context.Context {
	return context.WithValue(ctx, recordLimitKey{}, limit)
}

var errMayFollowRepair = errors.New("a repair may lie between this event's token and that of an earlier event")

// CheckRecordable returns an error if an [EventIssuer] must not record tok for the event of ctx. See [EventGroup].
func CheckRecordable(ctx context.Context, tok Token) error {
	if limit, ok := ctx.Value(recordLimitKey{}).(int64); ok && tok.Number() >= limit {
		return errMayFollowRepair
	}
	return nil
}

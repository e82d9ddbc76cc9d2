package engine

// This file keeps the events of a FIFO group in order across a repair.

import (
	"context"
	"errors"
	"sync"

	"github.com/s3fence/s3fence/internal/base/rules"
)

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

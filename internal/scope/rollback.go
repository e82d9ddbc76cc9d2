package scope

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// behind reports whether a counter has been rolled back: its value is last, but an object or a fence
// holds a higher number with the same issuer id. The counter must have been read after held.
func behind(id engine.IssuerID, last int64, held *engine.Record) bool {
	return held != nil && held.Issuer == id && held.Number > last && !engine.IsLeft(held)
}

// A RollbackCheck determines why a newly issued token was refused as stale or replayed. Either a newer
// owner has written, or the counter was rolled back, in which case it must be repaired before new
// tokens work. A RollbackCheck is not safe for concurrent use.
type RollbackCheck struct {
	// Token is the token that the caller has just taken from Counter.
	Token   engine.Token
	Counter interface {
		Peek(ctx context.Context, scope string) (engine.IssuerID, int64, error)
	}

	last     int64 // the counter's number when it was last read
	wentBack bool
	failed   bool
}

// WentBack reports whether held, the fence record that caused the refusal, has a number that the
// counter can't have issued since. It reads the counter only if earlier reads are inconclusive, and
// never again after an error.
func (c *RollbackCheck) WentBack(ctx context.Context, held *engine.Record) (bool, error) {
	tok := c.Token
	switch {
	case held == nil, held.Issuer != tok.Issuer(), held.Scope != tok.Scope(), held.Number < tok.Number():
		return false, nil
	case held.Number == tok.Number(): // issued twice
		return true, nil
	case held.Number <= c.last: // taken meanwhile
		return false, nil
	case c.wentBack, c.failed, c.Counter == nil:
		return c.wentBack, nil
	}
	id, last, err := c.Counter.Peek(ctx, tok.Scope())
	if c.failed = err != nil; c.failed {
		return false, err
	}
	c.last = last
	c.wentBack = behind(id, last, held)
	return c.wentBack, nil
}

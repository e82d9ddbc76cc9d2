package engine

import (
	"context"
)

// ChangeOptions configure a Change. The zero value of each field means its default.
type ChangeOptions struct {
	// Overtake is as in [PutOptions].
	Overtake bool
}

// Change sends a request that changes the tags or the ACL of the object at key, in an exclusive scope. send
// must sign the request with the given time limit, send it once, and return errors as a [Store] does. Change
// calls send again after a retryable error. Cancelling ctx does not cancel send's context, so that the request
// can get a final response, and Change waits for send to return. Errors are those of [Guard.Delete]. opts may be nil.
func (g *Guard) Change(ctx context.Context, tok Token, key string, send func(context.Context, Limit) error, opts *ChangeOptions) error {
	if OfWorkers(tok) {
		return invalid("scope %s is shared, so nothing fences a change of %s that stores no record", tok.Scope(), g.store.URL(key))
	}
	k := writeSpec{op: OpChange, verb: "change", wants: proposal{intent: intentChange}, unordered: true}
	k.sender = &bodilessSender{do: func(ctx context.Context, _ *write, c Condition) (PutResult, error) {
		return PutResult{}, send(ctx, c.Limit())
	}}
	_, err := g.write(ctx, tok, key, k, Body{}, PutOptions{Overtake: opts != nil && opts.Overtake})
	return err
}

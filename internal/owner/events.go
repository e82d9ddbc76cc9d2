package owner

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// CheckNoEvents is [engine.CheckNoEvents] for the scope. Only a shared scope with a counter can have events.
func (s *Scope) CheckNoEvents(ctx context.Context) error {
	exclusive := s.Exclusive() || s.Token.Home() != ""
	numbered := s.Numbered() || s.Token.Issuer().Numbered()
	mayLackIssuer := !s.Token.IsZero() && s.Site.IssuerIsImplicit // a supplied token needs no issuer
	if exclusive || numbered || mayLackIssuer {
		return nil
	}
	iss, err := s.Site.Issuer(ctx)
	if err != nil {
		return err
	}
	return engine.CheckNoEvents(ctx, iss, s.Name)
}

// checkClaim refuses a claim through g that would fence out a worker's events. A token that has already
// claimed the scope, or is stale, fences out nothing more.
func (o *Owner) checkClaim(ctx context.Context, g *engine.Guard) error {
	if o.Token.Home() != "" {
		return nil
	}
	refusal := o.scope.CheckNoEvents(ctx)
	if refusal == nil {
		return nil
	}
	if claim, _ := g.Claimed(ctx, o.Token.Scope()); claim != nil && claim.Number >= o.Token.Number() {
		return nil
	}
	return refusal
}

package owner

import (
	"context"

	"github.com/s3fence/s3fence/guard"
)

// An eventRecorder stores the tokens of a worker's events.
type eventRecorder interface {
	HasEvents(ctx context.Context, scope string) (bool, error)
}

// HasEvents reports whether the scope, of which tok is a token, is known to have issued tokens for a worker's
// events. The result is used only for a warning, so errors count as false.
func (s *Scope) HasEvents(ctx context.Context, tok guard.Token) bool {
	mayLackIssuer := !s.Token.IsZero() && s.Site.IssuerIsImplicit // a supplied token needs no issuer
	if tok.Home() != "" || tok.Issuer().Numbered() || mayLackIssuer {
		return false
	}
	iss, err := s.Site.Issuer(ctx)
	recorder, ok := iss.(eventRecorder)
	if err != nil || !ok {
		return false
	}
	has, err := recorder.HasEvents(ctx, s.Name)
	return err == nil && has
}

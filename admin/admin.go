// Package admin is for the operator of scopes: it shows their state ([Site.Status]), repairs
// counters and fences after a restore ([Site.PlanRepair]), and ends a scope for good
// ([Site.Leave]).
package admin

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// A Site is an issuer, and the buckets that its scopes write to.
type Site struct {
	// Issuer keeps the counters and leases. It may be nil, since numbered scopes have neither.
	Issuer issuer.ExclusiveIssuer
	// IssuerName names it in errors, such as dynamodb://s3fence.
	IssuerName string
	// Guard returns a Guard for the bucket of url, with the root that the writers use. home, unless
	// it is empty, is the root of the exclusive scope that the Guard is for. Calls don't overlap.
	Guard func(ctx context.Context, url, home string) (*guard.Guard, error)
}

// open returns a Guard for url, and the key in url.
func (s Site) open(ctx context.Context, url, home string) (g *guard.Guard, key string, err error) {
	if g, err = s.Guard(ctx, url, home); err != nil {
		return nil, "", err
	}
	bucket := g.Store().URL("")
	key, ok := strings.CutPrefix(url, bucket)
	switch {
	case ok:
		return g, key, nil
	case url+"/" == bucket:
		return g, "", nil
	}
	return nil, "", fmt.Errorf("%w: %q is not in %s, the bucket that Site.Guard opened for it", guard.ErrInvalid, url, bucket)
}

// home returns the home that the counter of scope records. A counter that can't be used has none.
func (s Site) home(ctx context.Context, scope string) (string, error) {
	if s.Issuer == nil {
		return "", nil
	}
	home, err := s.Issuer.Home(ctx, scope)
	if errors.Is(err, guard.ErrIssuerRefuses) {
		err = nil
	}
	return home, err
}

// counters yields the scopes that have a counter.
func (s Site) counters(ctx context.Context) iter.Seq2[string, error] {
	if l, ok := s.Issuer.(issuer.Lister); ok {
		return l.Scopes(ctx)
	}
	return func(yield func(string, error) bool) {
		if s.Issuer != nil {
			yield("", fmt.Errorf("list the counters of %s: %w", s.IssuerName, guard.ErrUnsupported))
		}
	}
}

// refuse returns the error for a counter that can't be trusted.
func (s Site) refuse(scope, detail string, cures ...guard.CureKind) *issuer.Error {
	e := &issuer.Error{Source: s.IssuerName, Scope: scope, Detail: detail}
	for _, kind := range cures {
		e.Cures = append(e.Cures, guard.Cure{Kind: kind, Scope: scope})
	}
	return e
}

// otherCounter returns the error for a counter that has the id own, where the buckets show used.
func (s Site) otherCounter(scope string, own, used guard.IssuerID) error {
	return &guard.Refusal{
		Reason: guard.ErrIssuerMismatch, URL: "scope " + scope,
		Detail: fmt.Sprintf("it was written with issuer id %s, but its counter in %s has %s", used, s.IssuerName, own),
		Cures:  []guard.Cure{{Kind: guard.CureOtherIssuer}, {Kind: guard.CureReconcileNew, Scope: scope, Issuer: used}},
	}
}

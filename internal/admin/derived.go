package admin

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/guard"
)

// ours reports whether r is a record of the scope that is being left, or of one that a worker derived
// from it.
func (l *leaving) ours(r guard.Record) bool {
	return (r.Scope == l.scope && r.Issuer == l.id) || guard.ParentScope(r.Scope) == l.scope
}

// withoutCounter returns noCounter, unless only derived scopes have written under the prefix. Their
// workers need no counter, and the scope is then left under the issuer id of one of their sources.
func (l *leaving) withoutCounter(ctx context.Context, noCounter error) error {
	if !errors.Is(noCounter, guard.ErrIssuerRefuses) || l.Fence.Issuer != (guard.IssuerID{}) {
		return noCounter
	}
	for info, err := range l.g.Walk(ctx, l.prefix, &guard.WalkOptions{Tombstones: true}) {
		switch r := info.Record; {
		case err != nil && guard.ReasonOf(err) != guard.ErrCorruptRecord:
			return errors.Join(noCounter, err)
		case r == nil:
		case r.Scope == l.scope:
			return noCounter
		case guard.ParentScope(r.Scope) == l.scope:
			l.id = r.Issuer
		}
	}
	if l.id == (guard.IssuerID{}) {
		return noCounter
	}
	return nil
}

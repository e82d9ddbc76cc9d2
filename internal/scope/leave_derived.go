package scope

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
)

// ours reports whether r is a record of the scope that is being left, or of one that a worker derived
// from it.
func (l *leaving) ours(r engine.Record) bool {
	return (r.Scope == l.scope && r.Issuer == l.id) || engine.ParentScope(r.Scope) == l.scope
}

// withoutCounter returns noCounter, unless only derived scopes have written under the prefix. Their
// workers need no counter, and the scope is then left under the issuer id of one of their sources.
func (l *leaving) withoutCounter(ctx context.Context, noCounter error) error {
	if !errors.Is(noCounter, engine.ErrIssuerRefuses) || l.Fence.Issuer != (engine.IssuerID{}) {
		return noCounter
	}
	for info, err := range l.g.Walk(ctx, l.prefix, &engine.WalkOptions{Tombstones: true}) {
		switch r := info.Record; {
		case err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord:
			return errors.Join(noCounter, err)
		case r == nil:
		case r.Scope == l.scope:
			return noCounter
		case engine.ParentScope(r.Scope) == l.scope:
			l.id = r.Issuer
		}
	}
	if l.id == (engine.IssuerID{}) {
		return noCounter
	}
	return nil
}

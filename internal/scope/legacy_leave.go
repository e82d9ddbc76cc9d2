package scope

// This file has the parts of leaving that only a scope needs which is or was unconverted. It may have tombstones, and
// scopes that its workers have derived from it.

import (
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/tombstone"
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

// countTombstones counts the scope's tombstones under the prefix. A URL scope has none.
func (l *leaving) countTombstones(ctx context.Context) error {
	if _, ofURL := Bucket(l.scope); ofURL {
		return nil
	}
	for _, err := range tombstone.Keys(ctx, l.g, l.prefix, l.ours) {
		if err != nil {
			return err
		}
		l.Tombstones++
	}
	return nil
}

func (l *leaving) removeTombstones(ctx context.Context, left *engine.LeftScope) (err error) {
	if _, ofURL := Bucket(l.scope); !ofURL {
		l.Tombstones, err = tombstone.Sweep(ctx, l.g, l.prefix, l.ours, left.Remove)
	}
	return err
}

func (l *leavingAll) removeTombstones(ctx context.Context, g *engine.Guard, left map[string]*engine.LeftScope) error {
	ours := func(r engine.Record) bool { return writer(left, &r) != nil }
	n, err := tombstone.Sweep(ctx, g, strings.TrimPrefix(l.Folder, g.Store().URL("")), ours, func(ctx context.Context, key string) (bool, error) {
		info, err := g.Stat(ctx, key)
		if scope := writer(left, info.Record); scope != nil {
			return scope.Remove(ctx, key)
		}
		if errors.Is(err, engine.ErrNotFound) {
			return false, nil
		}
		return false, err
	})
	l.Tombstones += n
	return err
}

// UnconvertedAt returns a named scope that has written under a prefix which no scope owns, as an unconverted one
// can, or "" if it finds none. It looks only at the prefix's [engine.Guard.Traces].
func UnconvertedAt(ctx context.Context, at site.Site, folder string) string {
	g, err := at.ReadingGuard(ctx, bucketOf(folder))
	if err != nil {
		return ""
	}
	for t, err := range g.Traces(ctx, folder) {
		if err != nil {
			return ""
		}
		if _, ofURL := Bucket(t.Scope); !ofURL && !engine.IsOwn(t.URL) {
			return t.Scope
		}
	}
	return ""
}

package scope

// The files whose names begin with legacy have what only an unconverted scope needs: see [engine.Unconverted].

import (
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/owned"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// sameRoot refuses to make an unconverted scope exclusive under the default root, unless a fence there shows that the
// scope uses that root. Its old tokens are refused only by the fence that their writers read.
func (m *maker) sameRoot(ctx context.Context, g *engine.Guard) error {
	if m.at.Root != "" {
		return nil
	}
	switch state, err := g.ScopeState(ctx, "", m.Name); {
	case errors.Is(err, engine.ErrSignpost): // an unfinished conversion has put it where the old writers read their fence
		return nil
	case err != nil || state.Claim != nil:
		return err
	}
	return usage.Errorf("scope %s is in use, but has no fence under %s, so nothing was changed: "+
		"pass the --root that its writers use, or their tokens stay valid; if they use none, that is --root s3://%s",
		m.Name, g.Home(), bucketOf(m.Owns[0]))
}

// sweepGained removes the tombstones that other scopes have left under the prefixes that a numbered scope is about to gain.
// Afterwards only an owner could, and becoming one would use up a build's number.
func (m *maker) sweepGained(ctx context.Context, root *engine.Guard) error {
	has, err := m.ownedPrefixes(ctx)
	if err != nil {
		return err
	}
	for _, url := range notCovered(m.Owns, has) {
		if err := m.sweepUnowned(ctx, root, url, has); err != nil {
			return err
		}
	}
	return nil
}

// sweepUnowned is [maker.sweepGained] for the prefix at url. It spares the prefixes has, where an owner may be writing.
func (m *maker) sweepUnowned(ctx context.Context, root *engine.Guard, url string, has []string) error {
	g, err := m.guardOf(ctx, url)
	if err != nil {
		return err
	}
	if may, err := g.OthersMayHaveTombstones(ctx, m.Name, url); !may {
		return err
	}
	// The dry run refuses a prefix that another scope owns.
	planned, err := root.MakeExclusive(ctx, m.Name, engine.ExclusiveOptions{Issuer: engine.NumberedIssuer(), Owns: m.Owns, DryRun: true})
	if err != nil {
		return err
	}
	prefix := strings.TrimPrefix(url, g.Store().URL(""))
	removed, err := tombstone.Sweep(ctx, g, prefix, tombstone.Any, func(ctx context.Context, key string) (bool, error) {
		if owned.Covers(has, g.Store().URL(key)) {
			return false, nil
		}
		return g.RemoveIdleTombstone(ctx, planned, key)
	})
	m.past.tombstones += removed
	return err
}

package scope

// The files whose names begin with legacy have what only an unconverted scope needs: see [engine.Unconverted].

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// sameRoot refuses to make an unconverted scope exclusive under the default root, unless a fence there shows that the
// scope uses that root. Its old tokens are refused only by the fence that their writers read.
func (m *maker) sameRoot(ctx context.Context, g *engine.Guard) error {
	if m.at.Root != "" {
		return nil
	}
	if state, err := g.ScopeState(ctx, "", m.Name); err != nil || state.Claim != nil {
		return err
	}
	return usage.Errorf("scope %s is in use, but has no fence under %s, so nothing was changed: "+
		"pass the --root that its writers use, or their tokens stay valid; if they use none, that is --root s3://%s",
		m.Name, g.Home(), bucketOf(m.Owns[0]))
}

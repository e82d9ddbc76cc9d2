package issuer

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// withTombstones returns the places that must be listed in search of tombstones. That takes long for a large prefix, so a URL scope,
// and a scope that was not used, are spared it unless another scope may have left some there.
func withTombstones(ctx context.Context, places []place, scope string, used bool) (found []place, err error) {
	if _, ofURL := scopename.Bucket(scope); used && !ofURL {
		return places, nil
	}
	for _, p := range places {
		may, err := p.g.OthersMayHaveTombstones(ctx, scope, p.g.Store().URL(p.prefix))
		if err != nil {
			return nil, err
		}
		if may {
			found = append(found, p)
		}
	}
	return found, nil
}

// unswept explains err, which may be nil, with which the removal of tombstones from the scope with the fence f has ended.
func unswept(f *engine.ExclusiveScope, err error) error {
	if err == nil {
		return nil
	}
	if w, ok := errors.AsType[*engine.WaitError](err); ok {
		err = w.Err // a WaitError's message would wrongly say that nothing was written
	}
	return fmt.Errorf("scope %s is %s now, but tombstones may remain, which other readers see as data; repeat this to remove them: %w",
		scopename.Title(f.Scope, f.Owns...), f.Kind(), err)
}

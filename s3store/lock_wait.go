package s3store

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/keylock"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/address"
)

// answerLockWait tells a Guard that sees only a wrapper of store that the server may be MinIO, unless the
// endpoint is known to be AWS. It sends no request.
func (b bucket) answerLockWait(ctx context.Context, store engine.Store) {
	keylock.Answer(ctx, func() bool {
		if !b.isAWS.Load() && address.OnAWS(context.WithoutCancel(ctx), store) {
			b.isAWS.Store(true)
		}
		return !b.isAWS.Load()
	})
}

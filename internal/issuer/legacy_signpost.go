package issuer

// This file stops the tokens of an unconverted scope in the buckets that don't get its new fence.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// hasOwnFence reports whether the old writers in the place's bucket may read another fence than the one under home. Writers
// without a root read the fence at the top level of each bucket.
func (p place) hasOwnFence(home string) bool {
	_, root, _ := s3text.ParseURL(home)
	return root == "" && home != p.g.Store().URL("")
}

// signpost replaces such a fence with one that refuses all old tokens. It fails if that would lose a claim above carried.
func (p place) signpost(ctx context.Context, home, scope string, id guard.IssuerID, carried int64) error {
	store := p.g.Store()
	key := engine.ScopeFenceKey("", scope)
	nonce, err := p.g.NewWriteID()
	if err != nil {
		return err
	}
	r := guard.Record{Issuer: guard.IssuerID([]byte(scopename.Signpost)), Scope: scope, Number: 1, Sequence: 1, WriteID: nonce, State: guard.Live}
	body, _ := json.Marshal(map[string]any{"s3fence_scope": 1, "scope": scope, "home": home, "write_id": nonce.String()}) // these values always marshal
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: guard.Bytes(append(body, '\n'))}
	req.Headers = guard.Headers{ContentType: "application/json", Metadata: map[string]string{engine.RecordKey: r.String()}}
	err = p.g.Retry(ctx, func(ctx context.Context) error {
		info, err := p.g.Stat(ctx, key)
		switch {
		case errors.Is(err, guard.ErrNotFound):
		case err != nil || info.Record == nil || info.Record.Issuer != id || engine.IsLeft(info.Record):
			return err // if err is nil, the existing fence already refuses these tokens
		case info.Record.Number > carried:
			return fmt.Errorf("%w: it was claimed meanwhile: end the old writers, and repeat this", guard.ErrInvalid)
		default:
			req.Condition = engine.IfMatch(info.ETag)
		}
		_, err = store.Put(ctx, key, req)
		return err
	})
	if err != nil {
		return fmt.Errorf("stop the old tokens of scope %s at %s: %w", scope, store.URL(key), err)
	}
	return nil
}

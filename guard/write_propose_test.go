package guard_test

import (
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// Once a scope was left, plain writes and deletes are normal, and only the old token is at fault.
func TestEngineAfterLeaving(t *testing.T) {
	inEstate(t, func(e *estate) {
		tok, remembering := e.sharedToken(2), e.guard(&guard.Options{FenceMaxAge: guard.EveryWrite})
		put := func(key string) error {
			_, err := remembering.Put(e.Context(), tok, key, guard.Bytes(nil), nil)
			return err
		}
		e.is(put("kept"), nil)
		e.is(put("deleted"), nil)
		e.is(e.store.Delete(e.Context(), "deleted"), nil)
		_, err := e.store.Put(e.Context(), "plain", guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes(nil)})
		e.is(err, nil)
		e.is(put("deleted"), guard.ErrFenceLost)
		e.is(put("plain"), guard.ErrUnfenced)

		e.leave(tok.Scope())
		e.is(put("kept"), guard.ErrReplayed)
		for _, key := range []string{"deleted", "plain"} {
			if r := wantRefusal(e.T, put(key), guard.ErrStale); !guard.IsLeft(r.Claim) || len(r.Cures) > 0 {
				e.Errorf("%s: %v, with %v", key, r, r.Cures)
			}
		}
	})
}

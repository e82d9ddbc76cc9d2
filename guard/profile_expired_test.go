package guard_test

import (
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestProfileIsSavedOverADeleteMarker(t *testing.T) {
	withoutScopes(t, "as a lifecycle rule leaves it", func(e *estate) {
		e.store.Bucket.Versioning = guard.VersioningOn
		for range 2 {
			tok, _, err := e.guard(nil).ProfileToken(e.Context(), "")
			e.is(err, nil)
			res, err := e.guard(nil).SaveProfile(e.Context(), tok, "", testProfile())
			e.is(err, nil)
			e.is(e.store.Delete(e.Context(), res.Key), nil)
		}
	})
}

// A profile may expire, but a Guard notices that an older one has come back.
func TestProfileThatWasSetBack(t *testing.T) {
	inEstate(t, func(e *estate) {
		g := e.guard(nil)
		first, err := g.SaveProfile(e.Context(), profileToken(e.T, 1), "", testProfile())
		e.is(err, nil)
		obj, text := e.plain(first.Key)
		_, err = g.SaveProfile(e.Context(), profileToken(e.T, 3), "", testProfile())
		e.is(err, nil)
		e.overwrite(first.Key, text, obj.Metadata)
		_, err = g.SaveProfile(e.Context(), profileToken(e.T, 2), "", testProfile())
		e.is(err, guard.ErrFenceLost)
	})
}

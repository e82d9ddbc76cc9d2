package guard_test

import (
	"testing"
	"time"
)

func TestSharedScopeThatBecameExclusive(t *testing.T) {
	converted := func(name string, f func(e *estate)) {
		withoutScopes(t, name, func(e *estate) {
			_, err := e.guard(nil).Claim(e.Context(), e.sharedToken(5), nil)
			e.is(err, nil)
			e.tombstone(e.sharedToken(5), "out/k")
			e.is(e.makeScope("many", "out/"), nil)
			f(e)
		})
	}
	converted("waits for the writers that only its fence shows", func(e *estate) {
		e.takes(285*time.Second, 287*time.Second, func() { e.is(e.claimScope("many", 6), nil) })
	})
	converted("gives up its tombstones when it is left", func(e *estate) {
		removed, err := e.leave("many").Remove(e.Context(), "out/k")
		e.is(err, nil)
		e.deeplyEqual(removed, true)
		e.holds("out/k", "absent")
	})
}

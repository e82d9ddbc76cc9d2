package issuer_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestCounterIsRestoredOnlyIfNoFenceWasWritten(t *testing.T) {
	// ends checks the counter's layout after a failed call, and whether the error says that the layout could not be restored.
	ends := func(m *memSite, want error, shared, stuck bool) {
		m.Helper()
		err := m.fails(m.confirmed(out), want, "")
		if c := m.counter(); c.Shared != shared || strings.Contains(err.Error(), "has been converted already") != stuck {
			m.Errorf("the counter is %+v after: %v", c, err)
		}
	}
	inMemSites(t, map[string]func(*memSite){
		"a refusal": func(m *memSite) {
			m.oldTokens(1)
			m.failAlways("put "+fenceInOne, &engine.Refusal{Reason: engine.ErrStoreUnsafe})
			ends(m, engine.ErrStoreUnsafe, false, false)
		},
		"a write that may still be applied": func(m *memSite) {
			m.oldTokens(1)
			m.failAlways("put "+fenceInOne, errDown)
			ends(m, errDown, true, false)
		},
		"a denial after the fence was written": func(m *memSite) {
			m.oldTokens(1)
			m.failOnce("reconcile", 2, engine.ErrDenied)
			ends(m, engine.ErrDenied, true, false)
		},
		"a fence that can't be read": func(m *memSite) {
			m.oldTokens(1)
			m.before("put "+fenceInOne, 1, func() error {
				m.failAlways("get "+fenceInOne, engine.ErrDenied)
				return engine.ErrDenied
			})
			ends(m, engine.ErrDenied, true, true)
		},
		"a counter that can't be changed": func(m *memSite) {
			m.oldTokens(1)
			m.failAlways("reconcile", engine.ErrDenied)
			ends(m, engine.ErrDenied, false, false)
		},
		"a counter that no old release has had": func(m *memSite) {
			m.failAlways("put "+fenceInOne, engine.ErrDenied)
			ends(m, engine.ErrDenied, true, false) // it creates the counter
			ends(m, engine.ErrDenied, true, false) // it finds the counter
		},
	})
}

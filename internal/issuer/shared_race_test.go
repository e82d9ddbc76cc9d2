package issuer_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

func TestInitSharedPlansAgainIfTheCounterChanges(t *testing.T) {
	// createdBefore makes another process create the scope before a request, which then gets this response.
	createdBefore := func(m *memSite, request string, response error) {
		m.before(request, 1, func() error {
			m.mustInit(m.owning(out))
			return response
		})
	}
	inMemSites(t, map[string]func(*memSite){
		"created before the fence is read": func(m *memSite) {
			createdBefore(m, "head "+fenceInOne, nil)
			m.reports(m.owning(out), "nothing", 1)
		},
		"created before the rehearsal": func(m *memSite) {
			createdBefore(m, "get "+fenceInOne, nil)
			m.reports(m.owning(out), "nothing", 1)
		},
		"but not after a denial": func(m *memSite) {
			createdBefore(m, "get "+fenceInOne, engine.ErrDenied)
			m.fails(m.owning(out), engine.ErrDenied, "")
		},
		"and not if the new counter is refused": func(m *memSite) {
			m.before("get "+fenceInOne, 1, func() error {
				m.mustInit(m.owning(out))
				m.failAlways("read counter", engine.ErrIssuerRefuses)
				return nil
			})
			m.fails(m.owning(out), engine.ErrIssuerMismatch, "")
		},
		"created by an old release": func(m *memSite) {
			shared := false
			m.before("reconcile", 1, func() error {
				m.oldTokens(0)
				m.before("put "+fenceInOne, 1, func() error {
					shared = m.counter().Shared
					return nil
				})
				return nil
			})
			if m.reports(m.owning(out), "created", 1); !shared {
				m.Error("the old release could still take tokens when the fence was written")
			}
		},
		"first used by an old release": func(m *memSite) {
			m.oldTokens(0)
			m.before("reconcile", 1, func() error {
				m.issue()
				return nil
			})
			if m.fails(m.owning(out), engine.ErrInvalid, "must be converted"); m.counter().Shared {
				m.Error("the old release has lost its counter")
			}
		},
		"placed under another root": func(m *memSite) {
			m.oldTokens(0)
			m.before("reconcile", 1, func() error {
				m.root = "team/"
				m.mustInit(m.owning(in))
				return nil
			})
			if m.fails(m.owning(out), engine.ErrScopeMismatch, "that is not the root"); m.has(one, uploadsFenceKey) {
				m.Error("the scope has two fences")
			}
		},
	})
}

func TestInitSharedRefusesAFenceThatBecomesAJobs(t *testing.T) {
	inMemSite(t, func(m *memSite) {
		m.before("reconcile", 2, func() error {
			m.buckets[one].Remove(uploadsFenceKey)
			_, err := m.guard(one).MakeExclusive(m.Context(), m.scope, engine.ExclusiveOptions{Issuer: m.counter().Issuer, Number: 5, Owns: []string{out}})
			return err
		})
		m.fails(m.owning(out), engine.ErrScopeMismatch, "it is a job's scope")
	})
}

func TestConversionIsRefusedWhileTheLeaseIsRenewed(t *testing.T) {
	inMemSite(t, func(m *memSite) {
		m.oldTokens(1)
		lease, err := issuer.Acquire(m.Context(), m.issuer(), m.scope, issuer.LeaseOptions{Owner: "web1"})
		m.must(err)
		defer lease.Release(m.Context())
		if m.fails(m.confirmed(out), engine.ErrLeaseHeld, "web1"); m.counter().Shared {
			m.Error("the holder has lost its counter")
		}
	})
}

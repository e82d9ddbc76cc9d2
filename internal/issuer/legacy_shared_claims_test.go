package issuer_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// signpostsIn checks which buckets have a signpost.
func (m *memSite) signpostsIn(inOne, inTwo bool) {
	m.Helper()
	if m.hasSignpost(one) != inOne || m.hasSignpost(two) != inTwo {
		m.Errorf("the buckets have signposts: %t and %t, want %t and %t", m.hasSignpost(one), m.hasSignpost(two), inOne, inTwo)
	}
}

func TestOldFencesUnderARootAtTheTopLevel(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"a claim of the last token": func(m *memSite) {
			putOldClaim(m.T, m.buckets[one], m.oldTokens(3)[3])
			m.reports(m.confirmed(out, wholeTwo), "converted", 3)
			m.signpostsIn(false, true) // an old writer would create its fence there
		},
		"a claim above the counter": func(m *memSite) {
			putOldClaim(m.T, m.buckets[one], m.token(m.oldTokens(3)[1].Issuer(), 4))
			m.refuses(m.confirmed(out), engine.ErrIssuerRefuses, "rolled back: it is at 3")
		},
		"the root's own fence is not read for each prefix": func(m *memSite) {
			putOldClaim(m.T, m.buckets[one], m.oldTokens(3)[3])
			if few, many := m.dryRunSends("head "+fenceInOne, out), m.dryRunSends("head "+fenceInOne, out, in); few == 0 || many != few {
				m.Errorf("%d reads of the fence for one prefix, and %d for two", few, many)
			}
		},
		"a claim in a bucket that is added later": func(m *memSite) {
			putOldClaim(m.T, m.buckets[two], m.oldTokens(3)[2])
			m.reports(m.confirmed(out), "converted", 1)
			m.reports(m.owning(wholeTwo), "nothing", 2)
			m.signpostsIn(false, true)
		},
		"a claim of another counter": func(m *memSite) {
			m.oldTokens(3)
			putOldClaim(m.T, m.buckets[two], m.token(engine.IssuerID{7}, 9))
			m.reports(m.confirmed(out, wholeTwo), "converted", 1)
		},
		"an exclusive scope's fence": func(m *memSite) {
			job := engine.ExclusiveOptions{Issuer: m.oldTokens(3)[1].Issuer(), Number: 9, Owns: []string{wholeTwo + "job/"}}
			_, err := engine.New(m.buckets[two], nil).MakeExclusive(m.Context(), m.scope, job)
			m.must(err)
			m.reports(m.dryRun(out, wholeTwo+"out/"), "converted", 0)
		},
		"a fence that it may not read": func(m *memSite) {
			m.oldTokens(3)
			m.failAlways("head "+fenceInTwo, engine.ErrDenied)
			m.refuses(m.confirmed(out, wholeTwo), engine.ErrDenied, "look for an old fence of scope uploads")
		},
		"a new scope": func(m *memSite) {
			m.failAlways("head "+fenceInTwo, engine.ErrDenied)
			m.reports(m.owning(out, wholeTwo), "created", 1)
		},
		"a scope that never had old tokens": func(m *memSite) {
			m.mustInit(m.owning(out))
			m.issue()
			m.reports(m.owning(wholeTwo), "nothing", 1)
			m.signpostsIn(false, false)
		},
	})
}

func TestOldFencesBesideARootUnderAPrefix(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"claims in both buckets": func(m *memSite) {
			m.root = "meta/"
			old := m.oldTokens(3)
			putOldClaim(m.T, m.buckets[one], old[2])
			putOldClaim(m.T, m.buckets[two], old[3])
			m.reports(m.confirmed(out, wholeTwo), "converted", 3)
			m.signpostsIn(true, true)
		},
		"no claims": func(m *memSite) {
			m.root = "meta/"
			m.oldTokens(3)
			m.reports(m.confirmed(out, wholeTwo), "converted", 1)
			m.signpostsIn(false, false)
		},
		"a role that may not read the top level": func(m *memSite) {
			m.root = "meta/"
			m.oldTokens(3)
			m.failAlways("head "+fenceInOne, engine.ErrDenied)
			m.reports(m.confirmed(out), "converted", 1)
		},
		"a claim after the counter has recorded the root": func(m *memSite) {
			m.root = "meta/"
			old := m.oldTokens(3)
			m.mustInit(m.confirmed(out))
			putOldClaim(m.T, m.buckets[one], old[3])
			m.reports(m.owning(out), "nothing", 1)
		},
	})
}

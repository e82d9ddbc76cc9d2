package issuer_test

import (
	"context"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// reports checks what InitShared says that it has done, and the fence's floor.
func (m *memSite) reports(o issuer.SharedOptions, what string, floor int64) issuer.SharedScope {
	m.Helper()
	made := m.mustInit(o)
	if made.Created != (what == "created") || made.Converted != (what == "converted") || made.Fence.Number != floor {
		m.Errorf("%+v with the floor %d, want %s with the floor %d", made, made.Fence.Number, what, floor)
	}
	return made
}

func TestInitSharedSaysWhatItHasDone(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"a new scope": func(m *memSite) {
			if plan := m.reports(m.dryRun(out), "created", 0); plan.Fence.Issuer != (engine.IssuerID{1}) {
				m.Errorf("the plan has the id %s instead of the placeholder", plan.Fence.Issuer)
			}
			m.reports(m.owning(out), "created", 1)
			m.reports(m.owning(out), "nothing", 1)
		},
		"an interrupted creation": func(m *memSite) {
			m.interrupt(out)
			m.reports(m.owning(out), "created", 1)
		},
		"an interrupted conversion, which was confirmed already": func(m *memSite) {
			putOldClaim(m.T, m.buckets[one], m.oldTokens(3)[2])
			m.interrupt(out)
			m.reports(m.owning(out), "converted", 2)
		},
		"a first use after tokens were issued": func(m *memSite) {
			m.interrupt(out)
			m.issue()
			m.reports(issuer.SharedOptions{Owns: []string{out}, FirstUse: true}, "created", 1)
		},
		"a URL scope after tokens were issued": func(m *memSite) {
			m.useURL()
			m.failOnce("put "+one+"/"+engine.ScopeFenceKey("", m.scope), 2, engine.ErrDenied)
			m.fails(m.owning(out), engine.ErrDenied, "")
			id := m.issue().Issuer()
			m.reports(m.owning(out), "created", 1)
			if c := m.counter(); c != (issuer.Counter{Issuer: id, Number: 1}) {
				m.Errorf("a counter behind a pointer records a kind or a home: %+v", c)
			}
		},
	})
}

func TestSharedScopeWaitsOnlyAfterALostFence(t *testing.T) {
	for _, lost := range []bool{false, true} {
		inMemSite(t, func(m *memSite) {
			o := m.owning(out)
			o.AfterLostFence = lost
			if quiet := m.mustInit(o).Fence.Quiet; quiet.IsZero() == lost {
				m.Errorf("after a lost fence: %t; workers wait until %v", lost, quiet)
			}
		})
	}
}

func TestInitSharedNeedsNoGuardForPrefixesThatItLeavesAlone(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"of a finished scope": func(m *memSite) {
			m.mustInit(m.owning(out, wholeTwo))
			m.reports(issuer.SharedOptions{Owns: []string{out}}, "nothing", 1)
		},
		"at a first use": func(m *memSite) {
			m.interrupt(out, wholeTwo)
			m.reports(issuer.SharedOptions{Owns: []string{out}, FirstUse: true}, "created", 1)
		},
	})
}

func TestInitSharedRehearsesOnceForEachBucket(t *testing.T) {
	inMemSite(t, func(m *memSite) {
		if few, many := m.dryRunSends("get "+fenceInOne, out), m.dryRunSends("get "+fenceInOne, out, in); few == 0 || many != few {
			m.Errorf("%d reads of the fence for one prefix, and %d for two", few, many)
		}
	})
}

func TestInitSharedSamplesThePrefixesThatItGains(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"an unfenced object": func(m *memSite) {
			m.buckets[one].Overwrite("out/plain", "data", nil)
			m.buckets[one].Overwrite("in/plain", "data", nil)
			for _, step := range []struct {
				owns []string
				want string
			}{{[]string{out, wholeTwo}, out + "plain"}, {[]string{out}, ""}, {[]string{out, in}, in + "plain"}} {
				if got := m.mustInit(m.owning(step.owns...)).Unfenced; got != step.want {
					m.Errorf("with %q: got %q, want %q", step.owns, got, step.want)
				}
			}
		},
		"scopes without a fence": func(m *memSite) {
			for key, scope := range map[string]string{"out/a": "first", "in/a": "first", "in/b": "second"} {
				putOld(m.T, m.buckets[one], key, "", engine.Record{Issuer: engine.IssuerID{7}, Scope: scope, Number: 1, State: engine.Live})
			}
			o := m.owning(out, in)
			o.Confirm = func(context.Context, issuer.SharedScope) error { return errDown }
			m.refuses(o, errDown, "")

			var asked []string
			o.Confirm = func(_ context.Context, plan issuer.SharedScope) error {
				for _, other := range plan.Others {
					asked = append(asked, other.Scope)
				}
				return nil
			}
			if m.mustInit(o); !slices.Equal(asked, []string{"first", "second"}) {
				m.Errorf("it has asked about %q", asked)
			}
		},
		"a scope that may still write": func(m *memSite) {
			other := oldTokens(m.T, m.issuer(), "other", 1)[1]
			putOldClaim(m.T, m.buckets[one], other)
			putOldObject(m.T, m.buckets[one], "out/key", other)
			m.refuses(m.confirmed(out), engine.ErrScopeMismatch, "which may still write it")
		},
	})
}

func TestInitSharedComparesItsOwnObjectsWithTheCounter(t *testing.T) {
	writesMeanwhile := func(m *memSite) {
		m.before("list "+one+"/out/", 1, func() error {
			putOldObject(m.T, m.buckets[one], "out/key", m.issue())
			return nil
		})
	}
	inMemSites(t, map[string]func(*memSite){
		"above the counter": func(m *memSite) {
			putOldObject(m.T, m.buckets[one], "out/key", m.token(m.oldTokens(3)[1].Issuer(), 4))
			m.refuses(m.confirmed(out), engine.ErrIssuerRefuses, "rolled back: it is at 3")
			m.failOnce("peek", 1, errDown)
			m.refuses(m.confirmed(out), errDown, "")
		},
		"at the counter": func(m *memSite) {
			putOldObject(m.T, m.buckets[one], "out/key", m.oldTokens(3)[3])
			m.failAlways("peek", errDown)
			m.reports(m.confirmed(out), "converted", 1)
		},
		"written meanwhile": func(m *memSite) {
			m.oldTokens(3)
			writesMeanwhile(m)
			if m.reports(m.confirmed(out), "converted", 1); m.count("peek") != 1 {
				m.Errorf("the counter was read again %d times", m.count("peek"))
			}
		},
		"written meanwhile in a scope that has its fence": func(m *memSite) {
			m.mustInit(m.owning(in))
			writesMeanwhile(m)
			if m.reports(m.owning(out), "nothing", 1); m.count("peek") != 0 {
				m.Error("the counter was read again")
			}
		},
	})
}

package issuer_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

func TestInitSharedNeedsItsBucketsAndKeyItems(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"a bucket that it can't open": func(m *memSite) {
			m.refuses(issuer.SharedOptions{Owns: []string{out, wholeTwo}}, engine.ErrInvalid, "must open other buckets")
		},
		"such a bucket of an interrupted call": func(m *memSite) {
			m.interrupt(out, wholeTwo)
			m.refuses(issuer.SharedOptions{Owns: []string{out}}, engine.ErrInvalid, "must open other buckets")
		},
		"an unsafe second bucket": func(m *memSite) {
			o := m.owning(out, wholeTwo)
			o.Guard = func(context.Context, string) (*engine.Guard, error) {
				unsafe := m.guard(two).Options()
				unsafe.Profile = func(context.Context) (engine.Profile, error) { return engine.Profile{Pass: true}, nil }
				return engine.New(m.buckets[two], &unsafe), nil
			}
			m.refuses(o, engine.ErrStoreUnsafe, two)
		},
		"an issuer without key items": func(m *memSite) {
			plain := struct{ issuer.ExclusiveIssuer }{m.issuer()}
			if _, err := issuer.InitShared(m.Context(), m.guard(one), plain, m.scope, m.owning(out)); !errors.Is(err, engine.ErrUnsupported) {
				m.Error(err)
			}
		},
	})
}

func TestInitSharedRefusesAnotherKindOrRoot(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"a job's counter": func(m *memSite) {
			_, err := m.issuer().Reconcile(m.Context(), m.scope, issuer.ReconcileOptions{Create: true, Issuer: engine.IssuerID{7}, Home: "s3://one-bucket/"})
			m.must(err)
			m.refuses(m.owning(out), engine.ErrScopeMismatch, "it is a job's scope")
		},
		"a job's fence": func(m *memSite) {
			_, err := m.guard(one).MakeExclusive(m.Context(), m.scope, engine.ExclusiveOptions{Issuer: engine.IssuerID{7}, Owns: []string{in}})
			m.must(err)
			m.refuses(m.owning(out), engine.ErrScopeMismatch, "it is a job's scope")
		},
		"a numbered scope": func(m *memSite) {
			putOldClaim(m.T, m.buckets[one], m.token(engine.NumberedIssuer(), 3))
			m.refuses(m.confirmed(out), engine.ErrUnconverted, "it is numbered")
		},
		"a scope that was left": func(m *memSite) {
			putOld(m.T, m.buckets[one], uploadsFenceKey, "s3fence_scope", engine.Record{Issuer: engine.IssuerID{7}, Scope: m.scope, Number: rules.LeftNumber, State: engine.Live})
			m.refuses(m.confirmed(out), engine.ErrIssuerRefuses, scopename.WasLeft(m.scope))
		},
		"another root": func(m *memSite) {
			m.mustInit(m.owning(out))
			m.root = "team/"
			m.refuses(m.owning(out), engine.ErrScopeMismatch, "that is not the root of scope uploads")
		},
	})
}

func TestInitSharedRefusesAScopeThatHasLostAPart(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"the counter": func(m *memSite) {
			m.mustInit(m.owning(out))
			m.counters.Remove(engine.ScopeKey("", "counters", m.scope))
			got, _ := errors.AsType[*engine.Refusal](m.refuses(m.owning(out), engine.ErrIssuerRefuses, ""))
			want := &engine.Refusal{
				Reason: engine.ErrIssuerRefuses, URL: "s3://" + fenceInOne, Detail: "scope uploads has a fence, but no counter at this issuer",
				Cures: []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: m.scope, URL: out}},
			}
			if !reflect.DeepEqual(got, want) {
				m.Errorf("got %#v, want %#v", got, want)
			}
		},
		"the pointer": func(m *memSite) {
			m.useURL()
			m.mustInit(m.owning(out))
			m.buckets[one].Remove(engine.ScopeKey("", "counters", m.scope))
			m.refuses(m.owning(out), engine.ErrIssuerRefuses, "its pointer to the table")
		},
		"everything in the bucket but the pointer": func(m *memSite) {
			m.useURL()
			m.mustInit(m.owning(out))
			m.issue()
			for l, err := range m.buckets[one].List(m.Context(), engine.ListOptions{}) {
				if m.must(err); !strings.Contains(l.Key, "/counters/") {
					m.buckets[one].Remove(l.Key)
				}
			}
			m.refuses(m.owning(out), engine.ErrFenceLost, "")
		},
	})
}

func TestInitSharedReportsAFailingIssuer(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"the first read": func(m *memSite) {
			m.failOnce("read counter", 1, errDown)
			m.refuses(m.owning(out), errDown, "")
		},
		"the read behind a pointer": func(m *memSite) {
			m.useURL()
			m.mustInit(m.owning(out))
			m.failOnce("read counter", 1, errDown)
			m.refuses(m.owning(out), errDown, "")
		},
		"the second read of a missing counter": func(m *memSite) {
			putOldClaim(m.T, m.buckets[one], m.token(engine.IssuerID{7}, 3))
			m.failOnce("read counter", 2, errDown)
			m.refuses(m.confirmed(out), errDown, "")
		},
		"the creation": func(m *memSite) {
			m.failOnce("reconcile", 1, errDown)
			m.refuses(m.owning(out), errDown, "")
		},
		"the record of the root": func(m *memSite) {
			m.interrupt(out)
			if fence, err := m.guard(one).ExclusiveScope(m.Context(), "", m.scope); err != nil || fence.Number != 0 {
				m.Errorf("the fence admits workers: %+v, %v", fence, err)
			}
		},
	})
}

package scope_test

import (
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// bySource stores what a worker of scope has left that has ordered its writes by their sources: out/kept, and the
// tombstone of out/gone.
func (f *fixture) bySource(scope string) {
	for i, key := range []string{"out/kept", "-out/gone"} {
		tok, err := engine.NewToken(engine.IssuerID{byte(i + 1)}, fmt.Sprintf("%s/s3-%032x", scope, i), 7)
		f.is(err, nil)
		f.storeOld(tok, key)
	}
}

// findings audits the bucket, and returns what is more than information.
func (f *fixture) findings() (found []audit.Finding) {
	g := f.guard()
	_, err := audit.Run(f.Context(), g.Store(), &audit.Options{Counter: f.Issuer.Peek, Fence: g.Claimed}, func(t audit.Finding) error {
		if t.Severity != audit.Info {
			found = append(found, t)
		}
		return nil
	})
	f.is(err, nil)
	return found
}

func TestLeaveEndsDerivedScopes(t *testing.T) {
	for _, counted := range []bool{false, true} {
		inFixture(t, func(f *fixture) {
			f.bySource("reports")
			if counted {
				f.writeOld("reports")
			}
			_, err := f.Leave(f.Context(), "report", "s3://data/out", scope.LeaveOptions{})
			f.is(err, engine.ErrIssuerRefuses)
			d, err := f.Leave(f.Context(), "reports", "s3://data/out", scope.LeaveOptions{})
			if f.is(err, nil); d.Tombstones != 1 {
				t.Errorf("%+v", d)
			}
			if fence, err := f.guard().ScopeState(f.Context(), "", "reports"); err != nil || !engine.IsLeft(fence.Claim) {
				t.Errorf("the fence is %+v, %v", fence, err)
			}
			f.lists("out/kept")
			if found := f.findings(); len(found) > 0 {
				t.Errorf("%+v", found)
			}
		})
	}
}

// The scope also wrote with a counter's tokens, so an issuer without that counter is the wrong one.
func TestLeaveDerivedScopesWithAnotherIssuer(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.bySource("reports")
		f.writeOld("reports", "out/z")
		f.Issuer = f.folder()
		_, err := f.Leave(f.Context(), "reports", "s3://data/out", scope.LeaveOptions{})
		f.is(err, engine.ErrIssuerRefuses)
	})
}

func TestDerivedScopesHaveNoCounter(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.bySource("reports")
		if found := f.findings(); len(found) > 0 {
			t.Errorf("%+v", found)
		}
		if repairs, err := f.PlanRepairs(f.Context(), scope.RepairOptions{Scan: []string{"s3://data"}}); len(repairs) > 0 || err != nil {
			t.Errorf("%d repairs, %v", len(repairs), err)
		}
	})
}

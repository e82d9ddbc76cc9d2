package scope_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/localstack"
)

// restoredTo describes the repair of an unconverted scope whose highest known number is n.
func restoredTo(n int64) string { return fmt.Sprint(" to ", n+rules.RepairGap) }

func TestPlanRepairs(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.claimOld("claimed")
		f.writeOld("claimed", "out/a")
		f.writeOld("younger", "-out/b")
		f.exclusive("alone", "s3://data/")
		f.write("alone", "alone/a")
		f.exclusive("hidden", "s3://data/out/")
		f.write("hidden", "hidden/a")
		f.writeOld("left", "out/c")
		_, err := f.Leave(f.Context(), "left", "s3://data/out", scope.LeaveOptions{})
		f.is(err, nil)
		_, err = f.guard().MakeNumbered(f.Context(), "site", "s3://data/site/")
		f.is(err, nil)
		f.claimOld("renewed")
		f.saveProfile()
		f.restore("claimed", "alone", engine.ProfileScope)
		f.newCounter("renewed")

		o := scope.RepairOptions{Scan: []string{"s3://data/out/"}}
		f.repairs(o, nil, "alone to 1", "claimed"+restoredTo(2), "hidden to 1", "left stays", "renewed issuer-mismatch", "s3fence/profile to 1", "site stays", "younger"+restoredTo(1))
		f.repairs(o, nil, "alone stays", "claimed stays", "hidden stays", "left stays", "renewed issuer-mismatch", "s3fence/profile stays", "site stays", "younger stays")
		for scope, key := range map[string]string{"alone": "alone/a", "hidden": "hidden/a"} {
			f.write(scope, key)
		}
		f.saveProfile()
		for _, scope := range []string{"left", "site"} {
			_, _, err := f.Issuer.Peek(f.Context(), scope)
			f.is(err, engine.ErrIssuerRefuses)
		}
	})
}

// Its objects may be in a bucket that was not scanned, and its numbers would be issued again.
func TestPlanRepairsSkipsAScopeThatItCannotSee(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.writeOld("unseen", "elsewhere/a")
		f.writeOld("seen", "out/a")
		f.restore("seen", "unseen")
		f.Issuer = moved{f.Issuer.(*localstack.Local)}
		o := scope.RepairOptions{Scan: []string{"s3://data/out/"}}
		f.repairs(o, nil, "seen"+restoredTo(1), "unseen issuer-refuses")
		if r, err := f.PlanRepair(f.Context(), "unseen", o); err != nil || !r.Needed() {
			t.Errorf("by its name: %+v, %v", r, err)
		}
		_, err := f.PlanRepair(f.Context(), "unseen", scope.RepairOptions{Roots: o.Scan})
		f.is(err, scope.ErrNoEvidence)

		f.Issuer = noLister{f.Issuer}
		f.repairs(o, engine.ErrUnsupported, "seen"+restoredTo(1+rules.RepairGap)) // it still seems to be moved
	})
}

func TestPlanRepairsLeavesAnotherIssuersProfile(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.saveProfile()
		f.Issuer = f.folder()
		f.newCounter(engine.ProfileScope)
		f.repairs(scope.RepairOptions{Roots: []string{"s3://data"}}, nil, "s3fence/profile stays")
	})
}

func TestRepairRebuildsALostFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		f.write("job", "job/a")
		f.is(f.local.Remove(f.Context(), "data", engine.ScopeFenceKey("", "job")), nil)
		_, err := f.PlanRepair(f.Context(), "job", scope.RepairOptions{})
		f.is(err, scope.ErrNoPrefixes)
		o := scope.RepairOptions{Owns: []string{"s3://data/job/"}}
		_, err = f.PlanRepair(f.Context(), "other", o)
		f.is(err, scope.ErrOwnsNothing)
		r, err := f.PlanRepair(f.Context(), "job", o)
		f.is(err, nil)
		f.is(r.Apply(f.Context()), nil)
		if tok := f.write("job", "job/a"); tok.Number() != 3 || r.Quiet.IsZero() {
			t.Errorf("token %d after %+v", tok.Number(), r)
		}
	})
}

func TestRepairKeepsTheKindAfterAWipe(t *testing.T) {
	inFixture(t, func(f *fixture) {
		counters := func() { f.Issuer = issuer.NewS3(front.Unseal(f.local.Store("data")), "") } // of a new process
		counters()
		f.exclusive("site", "s3://data/")
		old := f.write("site", "site/index.html")
		for _, scope := range []string{"deleter", "plain"} {
			f.newCounter(scope)
		}
		f.writeOld("plain", "plain/a")
		f.writeOld("deleter", "-deleter/a")
		f.wipe("")
		counters()

		f.shows(inData, "deleter fence-lost", "plain fence-lost", "site fence-lost")
		f.shows(scope.StatusOptions{URL: "s3://data", Scope: "site"}, "site fence-lost")
		for _, name := range []string{"plain", "site"} {
			_, err := f.PlanRepair(f.Context(), name, scanData)
			f.is(err, scope.ErrUnknownKind)
		}
		time.Sleep(time.Second)
		f.exclusive("newer", "s3://data/") // its fence does not show that there was no wipe
		f.newCounter("site")               // as a mistaken init does
		_, err := f.PlanRepair(f.Context(), "site", scanData)
		f.is(err, scope.ErrUnknownKind)
		_, err = f.PlanRepair(f.Context(), "deleter", scope.RepairOptions{Owns: []string{"s3://data/deleter/"}})
		f.is(err, scope.ErrOwnsNothing)

		_, err = f.PlanRepair(f.Context(), "plain", scope.RepairOptions{Scan: scanData.Scan, Shared: true})
		f.is(err, scope.ErrNoPrefixes)
		if r := f.repair("plain", scope.RepairOptions{Owns: []string{"s3://data/plain/"}, Shared: true}); !r.Workers {
			t.Errorf("%+v", r)
		}
		if r := f.repair("deleter", scanData); !strings.Contains(r.Assumes, "still unconverted") {
			t.Errorf("%+v", r)
		}
		r := f.repair("site", scope.RepairOptions{Owns: []string{"s3://data/site/"}})
		counters()
		if tok := f.write("site", "-site/index.html"); tok.Home() == "" || tok.Issuer() != old.Issuer() || r.Quiet.IsZero() {
			t.Errorf("token %v after %+v", tok, r)
		}
		f.lists("deleter/a", "plain/a")
		f.shows(inData, "newer", "plain", "site", "deleter unconverted")
	})
}

// Its counter is lost, and its fence is where nobody has said.
func TestRepairDoesNotMissAFenceUnderAnotherRoot(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/team/")
		f.write("job", "job/a")
		f.Issuer = f.folder()
		_, err := f.PlanRepair(f.Context(), "job", scope.RepairOptions{Scan: []string{"s3://data/job/"}})
		f.is(err, scope.ErrUnknownKind)
		if r := f.repair("job", scanData); r.Counter.After.Home != "s3://data/team/" || r.Rebuild != "" || r.Objects[0].Objects != 1 {
			t.Errorf("after a scan that met the fence: %+v", r)
		}
	})
}

func TestRepairLeavesAHealthyFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		f.write("job", "job/a")
		starts := true
		f.wrap = func(s engine.Store) engine.Store {
			return afterGet{s, func(string) error {
				if starts { // between the reading of the fence and the scan
					starts = false
					f.write("job", "job/a")
				}
				return nil
			}}
		}
		if r := f.repair("job", scope.RepairOptions{}); r.Needed() || starts {
			t.Errorf("a job started during the scan: %+v", r)
		}

		f.wipe("scopes/")
		o := scope.RepairOptions{Owns: []string{"s3://data/job/"}}
		late, err := f.PlanRepair(f.Context(), "job", o)
		f.is(err, nil)
		f.repair("job", o)
		running := f.write("job", "job/a")
		f.is(late.Apply(f.Context()), nil)
		_, err = f.guard().Put(f.Context(), running, "job/b", engine.Bytes(nil), nil)
		f.is(err, nil)
	})
}

// afterGet calls do after each Get.
type afterGet struct {
	engine.Store
	do func(url string) error
}

func (s afterGet) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	if err := s.do(s.URL(key)); err != nil {
		return engine.Object{}, nil, err
	}
	return obj, body, err
}

func TestDefaultIssuerComesAfterACounterBesideTheFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.Issuer = issuer.NewS3(front.Unseal(f.local.Store("data")), "")
		f.exclusive("job", "s3://data/")
		f.write("job", "job/a")
		f.Issuer = f.local
		f.shows(inData, "job issuer-refuses")
		f.DefaultIssuer = true
		f.shows(inData, "job")
		f.repairs(scanData, nil, "job stays")
	})
}

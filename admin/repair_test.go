package admin_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/admin"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
)

func (f *fixture) saveProfile() {
	f.Helper()
	tok, err := f.Issuer.Issue(f.Context(), guard.ProfileScope)
	f.is(err, nil)
	_, err = f.guard().SaveProfile(f.Context(), tok, "", guard.Profile{Endpoint: "local", Bucket: "data", Pass: true, Probe: 1})
	f.is(err, nil)
}

// repairs applies the plans for all scopes, and checks what became of each.
func (f *fixture) repairs(o admin.RepairOptions, wantErr error, want ...string) {
	f.Helper()
	plans, err := f.PlanRepairs(f.Context(), o)
	f.is(err, wantErr)
	var got []string
	for _, r := range plans {
		what := "stays"
		if r.Needed() {
			what = fmt.Sprint("to ", r.Counter.After.Number)
		}
		if err := r.Apply(f.Context()); err != nil {
			what, _ = guard.Explain(err)
		}
		got = append(got, r.Scope+" "+what)
	}
	if !slices.Equal(got, want) {
		f.Fatalf("got %q, want %q", got, want)
	}
}

func TestPlanRepairs(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.claim("claimed")
		f.write("claimed", "out/a")
		f.write("younger", "-out/b")
		f.exclusive("alone", "s3://data/")
		f.write("alone", "alone/a")
		f.exclusive("hidden", "s3://data/out/")
		f.write("hidden", "hidden/a")
		f.write("left", "out/c")
		_, err := f.Leave(f.Context(), "left", "s3://data/out", admin.LeaveOptions{})
		f.is(err, nil)
		_, err = f.guard().MakeNumbered(f.Context(), "site")
		f.is(err, nil)
		f.claim("renewed")
		f.saveProfile()
		f.restore("claimed", "alone", guard.ProfileScope)
		f.newCounter("renewed")

		o := admin.RepairOptions{Scan: []string{"s3://data/out/"}}
		f.repairs(o, nil, "alone to 1", "claimed to 2", "hidden to 1", "left stays", "renewed issuer-mismatch", "s3fence/profile to 1", "site stays", "younger to 1")
		f.repairs(o, nil, "alone stays", "claimed stays", "hidden stays", "left stays", "renewed issuer-mismatch", "s3fence/profile stays", "site stays", "younger stays")
		for scope, key := range map[string]string{"alone": "alone/a", "claimed": "out/a", "hidden": "hidden/a", "younger": "out/b"} {
			f.write(scope, key)
		}
		f.saveProfile()
		for _, scope := range []string{"left", "site"} {
			_, _, err := f.Issuer.Peek(f.Context(), scope)
			f.is(err, guard.ErrIssuerRefuses)
		}
	})
}

// Its objects may be in a bucket that was not scanned, and its numbers would be issued again.
func TestPlanRepairsSkipsAScopeThatItCannotSee(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.write("unseen", "elsewhere/a")
		f.write("seen", "out/a")
		f.restore("seen", "unseen")
		f.Issuer = moved{f.Issuer.(*localstack.Local)}
		o := admin.RepairOptions{Scan: []string{"s3://data/out/"}}
		f.repairs(o, nil, "seen to 1", "unseen issuer-refuses")
		if r, err := f.PlanRepair(f.Context(), "unseen", o); err != nil || !r.Needed() {
			t.Errorf("by its name: %+v, %v", r, err)
		}
		_, err := f.PlanRepair(f.Context(), "unseen", admin.RepairOptions{Roots: o.Scan})
		f.is(err, admin.ErrNoEvidence)

		f.Issuer = noLister{f.Issuer}
		f.repairs(o, guard.ErrUnsupported, "seen to 1")
	})
}

func TestPlanRepairsLeavesAnotherIssuersProfile(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.saveProfile()
		f.Issuer = f.folder()
		f.newCounter(guard.ProfileScope)
		f.repairs(admin.RepairOptions{Roots: []string{"s3://data"}}, nil, "s3fence/profile stays")
	})
}

func TestRepairRebuildsALostFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		f.write("job", "job/a")
		f.is(f.local.Remove(f.Context(), "data", guard.ScopeFenceKey("", "job")), nil)
		_, err := f.PlanRepair(f.Context(), "job", admin.RepairOptions{})
		f.is(err, admin.ErrNoPrefixes)
		o := admin.RepairOptions{Owns: []string{"s3://data/job/"}}
		_, err = f.PlanRepair(f.Context(), "other", o)
		f.is(err, admin.ErrNotExclusive)
		r, err := f.PlanRepair(f.Context(), "job", o)
		f.is(err, nil)
		f.is(r.Apply(f.Context()), nil)
		if tok := f.write("job", "job/a"); tok.Number() != 3 || r.Quiet.IsZero() {
			t.Errorf("token %d after %+v", tok.Number(), r)
		}
	})
}

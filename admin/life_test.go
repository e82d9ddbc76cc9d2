package admin_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/admin"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/issuer"
)

// wipe removes what is under a prefix of s3fence's folder in the bucket "data".
func (f *fixture) wipe(prefix string) {
	for l, err := range f.local.Store("data").List(f.Context(), guard.ListOptions{Prefix: guard.OwnPrefix + prefix}) {
		f.is(err, nil)
		f.is(f.local.Remove(f.Context(), "data", l.Key), nil)
	}
}

func (f *fixture) repair(scope string, o admin.RepairOptions) *admin.Repair {
	f.Helper()
	r, err := f.PlanRepair(f.Context(), scope, o)
	f.is(err, nil)
	f.is(r.Apply(f.Context()), nil)
	return r
}

var scanData = admin.RepairOptions{Scan: []string{"s3://data/"}}

func TestRepairKeepsTheKindAfterAWipe(t *testing.T) {
	inFixture(t, func(f *fixture) {
		counters := func() { f.Issuer = issuer.NewS3(f.local.Store("data"), "") } // of a new process
		counters()
		f.exclusive("site", "s3://data/")
		old := f.write("site", "site/index.html")
		for _, scope := range []string{"deleter", "plain"} {
			f.newCounter(scope)
		}
		f.write("plain", "plain/a")
		f.write("deleter", "-deleter/a")
		f.wipe("")
		counters()

		f.shows(inData, "deleter fence-lost", "plain fence-lost", "site fence-lost")
		f.shows(admin.StatusOptions{URL: "s3://data", Scope: "site"}, "site fence-lost")
		for _, scope := range []string{"plain", "site"} {
			_, err := f.PlanRepair(f.Context(), scope, scanData)
			f.is(err, admin.ErrUnknownKind)
		}
		time.Sleep(time.Second)
		f.exclusive("newer", "s3://data/") // its fence does not show that there was no wipe
		f.newCounter("site")               // as a mistaken init does
		_, err := f.PlanRepair(f.Context(), "site", scanData)
		f.is(err, admin.ErrUnknownKind)
		_, err = f.PlanRepair(f.Context(), "deleter", admin.RepairOptions{Owns: []string{"s3://data/deleter/"}})
		f.is(err, admin.ErrNotExclusive)

		f.repair("plain", admin.RepairOptions{Scan: scanData.Scan, Shared: true})
		if r := f.repair("deleter", scanData); !strings.Contains(r.Assumes, "still shared") {
			t.Errorf("%+v", r)
		}
		r := f.repair("site", admin.RepairOptions{Owns: []string{"s3://data/site/"}})
		counters()
		if tok := f.write("site", "-site/index.html"); tok.Home() == "" || tok.Issuer() != old.Issuer() || r.Quiet.IsZero() {
			t.Errorf("token %v after %+v", tok, r)
		}
		f.lists("deleter/a", "plain/a")
		f.shows(inData, "newer", "site", "deleter", "plain")
	})
}

// Its counter is lost, and its fence is where nobody has said.
func TestRepairDoesNotMissAFenceUnderAnotherRoot(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/team/")
		f.write("job", "job/a")
		f.Issuer = f.folder()
		_, err := f.PlanRepair(f.Context(), "job", admin.RepairOptions{Scan: []string{"s3://data/job/"}})
		f.is(err, admin.ErrUnknownKind)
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
		f.wrap = func(s guard.Store) guard.Store {
			return afterGet{s, s.(guard.LimitedDeleter), func(string) error {
				if starts { // between the reading of the fence and the scan
					starts = false
					f.write("job", "job/a")
				}
				return nil
			}}
		}
		if r := f.repair("job", admin.RepairOptions{}); r.Needed() || starts {
			t.Errorf("a job started during the scan: %+v", r)
		}

		f.wipe("scopes/")
		o := admin.RepairOptions{Owns: []string{"s3://data/job/"}}
		late, err := f.PlanRepair(f.Context(), "job", o)
		f.is(err, nil)
		f.repair("job", o)
		running := f.write("job", "job/a")
		f.is(late.Apply(f.Context()), nil)
		_, err = f.guard().Put(f.Context(), running, "job/b", guard.Bytes(nil), nil)
		f.is(err, nil)
	})
}

// afterGet calls do after each Get.
type afterGet struct {
	guard.Store
	guard.LimitedDeleter
	do func(url string) error
}

func (s afterGet) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	if err := s.do(s.URL(key)); err != nil {
		return guard.Object{}, nil, err
	}
	return obj, body, err
}

func TestStatusIsNotAboutAnotherTeam(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("ours", "s3://data/")
		f.exclusive("theirs", "s3://other/")
		denied := "s3://other/"
		f.wrap = func(s guard.Store) guard.Store {
			return afterGet{s, s.(guard.LimitedDeleter), func(url string) error {
				if strings.HasPrefix(url, denied) {
					return guard.ErrDenied
				}
				return nil
			}}
		}
		if all := f.shows(inData, "ours", "theirs"); all[0].Foreign || !all[1].Foreign {
			t.Errorf("%+v", all)
		}
		f.shows(admin.StatusOptions{URL: "s3://data", Scope: "theirs"}, "theirs access-denied")
		denied = "s3://"
		f.shows(inData, "ours access-denied", "theirs")
	})
}

// use writes under a URL, and returns the name of its scope.
func (f *fixture) use(prefix string) string {
	f.Helper()
	g := f.guard()
	s, err := scope.Use(f.Context(), g, "s3://data/"+prefix, scope.UseOptions{})
	f.is(err, nil)
	beside := *f
	beside.Issuer = scope.Counter(g.Store())
	beside.write(s.Name, prefix+"/a")
	return s.Name
}

// Their counters are beside their fences, and the configured issuer must get no twin of one.
func TestScopesOfURLs(t *testing.T) {
	inFixture(t, func(f *fixture) {
		a, b := f.use("a"), f.use("day=1")
		f.shows(inData, a, b)
		f.shows(admin.StatusOptions{URL: "s3://data/day=1"}, b)
		f.repairs(scanData, nil, a+" stays", b+" stays")

		f.wipe("scopes/")
		f.shows(inData, a+" fence-lost", b+" fence-lost")
		f.wipe("")
		f.shows(inData, a+" fence-lost", b+" fence-lost")
		f.repairs(scanData, nil, a+" to 1", b+" to 1")
		f.use("day=1")
		_, err := f.Leave(f.Context(), a, "s3://data/a", admin.LeaveOptions{})
		f.is(err, nil)
		f.shows(inData, a, b)
		for scope := range f.local.Scopes(f.Context()) {
			t.Errorf("the issuer has a counter of %s", scope)
		}
	})
}

// The days were left, and their parent has taken over. After a wipe, only the operator knows that.
func TestLostScopesThatOverlap(t *testing.T) {
	inFixture(t, func(f *fixture) {
		first, second, apart := f.use("days/1"), f.use("days/2"), f.use("other")
		f.wipe("")
		parent, err := scope.Find(f.Context(), f.guard(), "s3://data/days/")
		f.is(err, nil)
		r := guard.Record{Issuer: guard.IssuerID{1}, Scope: parent.Name, Number: 1, Sequence: 1, WriteID: guard.WriteID{1}, State: guard.Live}
		_, err = f.local.Store("data").Put(f.Context(), "days/index", guard.PutRequest{
			Condition: guard.IfAbsent(), Body: guard.Bytes(nil), Headers: guard.Headers{Metadata: map[string]string{guard.RecordKey: r.String()}},
		})
		f.is(err, nil)
		want := []string{first + " scope-mismatch", second + " scope-mismatch", parent.Name + " scope-mismatch", apart + " to 1"}
		slices.Sort(want)
		f.repairs(scanData, nil, want...)
		f.repair(parent.Name, scanData)
		f.use("days")
	})
}

func TestStatusFindsAnObjectAboveItsFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		tok := f.write("job", "job/a")
		r := guard.Record{Issuer: tok.Issuer(), Scope: "job", Number: 9, Sequence: 1, WriteID: guard.WriteID{1}, State: guard.Live}
		_, err := f.local.Store("data").Put(f.Context(), "job/b", guard.PutRequest{
			Condition: guard.IfAbsent(), Body: guard.Bytes(nil), Headers: guard.Headers{Metadata: map[string]string{guard.RecordKey: r.String()}},
		})
		f.is(err, nil)
		f.shows(inData, "job fence-lost")
	})
}

func TestDefaultIssuerComesAfterACounterBesideTheFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.Issuer = issuer.NewS3(f.local.Store("data"), "")
		f.exclusive("job", "s3://data/")
		f.write("job", "job/a")
		f.Issuer = f.local
		f.shows(inData, "job issuer-refuses")
		f.DefaultIssuer = true
		f.shows(inData, "job")
		f.repairs(scanData, nil, "job stays")
	})
}

// The scope was never claimed, so only its objects show that.
func TestStatusFindsACounterBelowAnObject(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.write("workers", "out/a")
		f.restore("workers")
		f.shows(inData, "workers issuer-refuses")
	})
}

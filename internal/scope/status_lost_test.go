package scope_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

// The user keeps counters in the bucket, and has no table to open as the default issuer.
func TestStatusFindsALostScopeWithoutAnIssuer(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.Issuer = issuer.NewS3(front.Unseal(f.local.Store("data")), "")
		f.exclusive("job", "s3://data/")
		f.write("job", "job/a")
		f.wipe("")
		other := f.use("other")
		f.Issuer = nil
		f.DefaultIssuer = true
		f.shows(inData, other, "job fence-lost")
	})
}

// plant writes an object with a record of a scope, and perhaps a ledger.
func (f *fixture) plant(key, scope, ledger string) {
	r := engine.Record{Issuer: engine.IssuerID{9}, Scope: scope, Number: 3, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
	headers := engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}}
	if ledger != "" {
		headers.Metadata[rules.RecentKey] = ledger
	}
	_, err := front.Unseal(f.local.Store("data")).Put(f.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: headers})
	f.is(err, nil)
}

// md5ETags is a bucket whose ETags look like those of plain objects in S3.
type md5ETags struct {
	engine.Store
}

func (s md5ETags) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	obj.ETag = "0123456789abcdef0123456789abcdef"
	return obj, err
}

func TestStatusTellsALossFromOtherRecords(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.writeOld("ours", "ours/a")
		f.plant("theirs/a", "theirs", "")
		f.shows(inData, "ours unconverted")
	})
	inFixture(t, func(f *fixture) {
		f.exclusive("site", "s3://data/")
		f.wrap = func(s engine.Store) engine.Store { return md5ETags{s} }
		f.plant("theirs/a", "theirs", "l1")
		f.plant("site/copy", "staging", "")
		f.plant("copies/a", scopename.Of("s3://gone/copies/"), "")
		f.plant("x/a", "x/3", "")
		f.shows(inData, "site", "x/3 fence-lost")
	})
}

func TestStatusAndRepairPassOverEarlierGenerations(t *testing.T) {
	inFixture(t, func(f *fixture) {
		second := scopename.Nth("s3://data/a/", 2)
		third := scopename.Nth("s3://data/a/", 3)
		f.plant("a/old", second, "")
		f.plant("a/new", third, "")
		f.shows(inData, third+" fence-lost")
		repairs, err := f.PlanRepairs(f.Context(), scanData)
		f.is(err, nil)
		if len(repairs) != 2 || repairs[0].Needed() || !repairs[1].Needed() {
			f.Fatalf("%+v", repairs)
		}
	})
}

func TestStatusHasACureForAnInitThatLost(t *testing.T) {
	inFixture(t, func(f *fixture) {
		_, err := f.Issuer.Reconcile(f.Context(), "loser", issuer.ReconcileOptions{Create: true, Issuer: engine.IssuerID{9}, Home: "s3://data/"})
		f.is(err, nil)
		r, _ := errors.AsType[*engine.Refusal](f.shows(inData, "loser fence-lost")[0].Problems[0])
		if r.Cures[0].Kind != engine.CureMakeExclusive {
			f.Fatalf("the cures are %v", r.Cures)
		}
		f.exclusive("loser", "s3://data/")
		f.shows(inData, "loser")
	})
}

func TestRefusedRepairMakesNoCounter(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("site", "s3://data/")
		f.write("site", "site/a")
		f.plant("site/part/a", "lost", "")
		r, err := f.PlanRepair(f.Context(), "lost", scope.RepairOptions{Owns: []string{"s3://data/site/part/"}})
		f.is(err, nil)
		f.is(r.Apply(f.Context()), engine.ErrScopeMismatch)
		_, _, err = f.Issuer.Peek(f.Context(), "lost")
		f.is(err, engine.ErrIssuerRefuses)
	})
}

package scope_test

import (
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/worker"
)

// bySource returns a warm worker of scope that has written out/kept and deleted out/gone, as a
// function that writes a further key.
func (f *fixture) bySource(scope string) (put func(key string) error) {
	w := worker.New(front.Guard(f.guard()), nil, scope, &worker.Options{Order: worker.OrderBySource})
	job := func(key string) *worker.Job {
		var r events.S3EventRecord
		r.S3.Bucket.Name, r.S3.Object.Key, r.S3.Object.Sequencer = "in-"+key, key, "0055AED6DCD90281E5"
		j, err := w.BeginS3(f.Context(), r)
		f.is(err, nil)
		return j
	}
	put = func(key string) error {
		_, err := job(key).Put(f.Context(), key, engine.Bytes(nil), nil)
		return err
	}
	f.is(put("out/kept"), nil)
	_, err := job("out/gone").Delete(f.Context(), "out/gone", nil)
	f.is(err, nil)
	return put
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
			put := f.bySource("reports")
			if counted {
				f.write("reports")
			}
			_, err := f.Leave(f.Context(), "report", "s3://data/out", scope.LeaveOptions{})
			f.is(err, engine.ErrIssuerRefuses)
			d, err := f.Leave(f.Context(), "reports", "s3://data/out", scope.LeaveOptions{})
			if f.is(err, nil); d.Tombstones != 1 {
				t.Errorf("%+v", d)
			}
			f.is(put("out/late"), engine.ErrStale)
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
		f.write("reports", "out/z")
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

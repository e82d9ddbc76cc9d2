package scope_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/localstack"
)

// The counter was restored, and only a scan shows how far it had counted.
func TestApplyRefusesAPlanThatFailed(t *testing.T) {
	inFixture(t, func(f *fixture) {
		for range 5 {
			f.writeOld("unclaimed", "out/a")
		}
		f.restore("unclaimed")
		repairs := &countedRepairs{moved: moved{f.Issuer.(*localstack.Local)}}
		f.Issuer = repairs
		for scope, o := range map[string]scope.RepairOptions{
			"unclaimed":   {Roots: []string{"s3://data/"}},
			"not a scope": {},
		} {
			r, planned := f.PlanRepair(f.Context(), scope, o)
			if err := r.Apply(f.Context()); planned == nil || !errors.Is(err, planned) || repairs.n > 0 {
				t.Errorf("%s: planned with %v, applied with %v, and the counter was changed %d times", scope, planned, err, repairs.n)
			}
		}

		r, err := f.PlanRepair(f.Context(), "unclaimed", scope.RepairOptions{Scan: []string{"s3://data/out/"}})
		f.is(errors.Join(err, r.Apply(f.Context())), nil)
		if tok := f.writeOld("unclaimed", "out/a"); tok.Number() != 6+rules.RepairGap {
			t.Errorf("after a scan, the next token is %v", tok)
		}
	})
}

// countedRepairs counts the calls of Reconcile that are not dry runs.
type countedRepairs struct {
	moved
	n int
}

func (c *countedRepairs) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	if !o.DryRun {
		c.n++
	}
	return c.moved.Reconcile(ctx, scope, o)
}

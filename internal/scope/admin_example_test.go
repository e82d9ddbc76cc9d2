package scope_test

import (
	"context"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// demoSite returns an Admin on the embedded store. Its scope "nightly" owns s3://demo/reports/, and
// has written there with token 1.
func demoSite(ctx context.Context) (site scope.Admin, g *engine.Guard, done func()) {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	g = engine.New(front.Unseal(local.Store("demo")), nil)
	_, _ = issuer.InitExclusive(ctx, front.Guard(g), local, "nightly", issuer.ExclusiveOptions{Owns: []string{"s3://demo/reports/"}})
	session, _ := g.OpenSession(ctx, local, "nightly", nil)
	_, _ = session.Put(ctx, "reports/today.csv", engine.Bytes([]byte("1,2\n")), nil)
	_ = g.Release(ctx)
	site = scope.Admin{Issuer: local, IssuerName: "demo", Guard: func(context.Context, string, string) (*engine.Guard, error) {
		return engine.New(front.Unseal(local.Store("demo")), nil), nil // one bucket, with the default root
	}}
	return site, g, func() {
		_ = local.Close()
		_ = os.RemoveAll(dir)
	}
}

func ExampleAdmin_Status() {
	ctx := context.Background()
	site, _, done := demoSite(ctx)
	defer done()

	for st, err := range site.Status(ctx, scope.StatusOptions{URL: "s3://demo"}) {
		if err != nil {
			panic(err)
		}
		fmt.Println(st.Scope, "counter", st.Counter.Number, "claim", st.Fence.Claim.Number, "problems", st.Problems)
	}
	// Output: nightly counter 1 claim 1 problems []
}

// A lost fence is rebuilt.
func ExampleAdmin_PlanRepair() {
	ctx := context.Background()
	site, g, done := demoSite(ctx)
	defer done()
	_ = g.Store().Delete(ctx, engine.ScopeFenceKey("", "nightly"))

	repair, err := site.PlanRepair(ctx, "nightly", scope.RepairOptions{Owns: []string{"s3://demo/reports/"}})
	if err != nil {
		panic(err)
	}
	fmt.Println(repair.Rebuild)
	fmt.Println(repair.Apply(ctx))
	// Output:
	// the fence of scope nightly is missing
	// <nil>
}

// The issuer is lost, and a new one takes its place.
func ExampleAdmin_PlanRepairs() {
	ctx := context.Background()
	site, g, done := demoSite(ctx)
	defer done()
	site.Issuer = issuer.NewS3(front.Seal(g.Store()), "")

	repairs, err := site.PlanRepairs(ctx, scope.RepairOptions{Scan: []string{"s3://demo"}})
	if err != nil {
		panic(err)
	}
	for _, r := range repairs {
		if err := r.Apply(ctx); err != nil {
			panic(err)
		}
		fmt.Println(r.Scope, "is at", r.Counter.After.Number)
	}
	// Output: nightly is at 1
}

func ExampleAdmin_Leave() {
	ctx := context.Background()
	site, g, done := demoSite(ctx)
	defer done()

	if _, err := site.Leave(ctx, "nightly", "s3://demo/reports/", scope.LeaveOptions{}); err != nil {
		panic(err)
	}
	claim, _ := g.Claimed(ctx, "nightly")
	fmt.Println("left:", engine.IsLeft(claim))
	// Output: left: true
}

// An object holds a number that the counter has not reached.
func ExampleRollbackCheck() {
	ctx := context.Background()
	site, g, done := demoSite(ctx)
	defer done()
	tok, _ := g.Issue(ctx, site.Issuer, "nightly")
	held := &engine.Record{Issuer: tok.Issuer(), Scope: "nightly", Number: 48} // as in Refusal.Held

	check := scope.RollbackCheck{Token: tok, Counter: site.Issuer}
	fmt.Println(check.WentBack(ctx, held))
	// Output: true <nil>
}

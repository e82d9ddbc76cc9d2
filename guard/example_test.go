package guard_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// A nightly job in an exclusive scope. The owner of the first night wakes up after the second.
func Example_exclusiveScope() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	check(err)
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil) // the embedded store, which is an issuer too
	check(err)
	defer local.Close()

	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil) // on S3: s3store.New(client, "bucket", nil).Guard(nil)
	defer g.Release(ctx)                       // or the next owner waits

	// Once, as s3fence init does.
	_, err = issuer.InitExclusive(ctx, g, local, "nightly/report", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/reports/"}})
	check(err)

	monday, err := g.OpenSession(ctx, local, "nightly/report", nil)
	check(err)
	_, err = monday.Put(ctx, "reports/monday.csv", guard.Bytes([]byte("old")), nil)
	check(err)

	tuesday, err := g.OpenSession(ctx, local, "nightly/report", nil)
	check(err)
	_, err = tuesday.Delete(ctx, "reports/monday.csv", nil)
	check(err)
	_, err = g.Stat(ctx, "reports/monday.csv")
	fmt.Println("really deleted:", errors.Is(err, guard.ErrNotFound))

	_, err = monday.Put(ctx, "reports/_SUCCESS", guard.Bytes(nil), nil)
	fmt.Println(err)
	// Output:
	// really deleted: true
	// stale token 1.2 for s3://bucket/reports/_SUCCESS: scope nightly/report is claimed with 2
}

// The paused writer in a shared scope: it took its token first but writes last.
func Example() {
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	defer local.Close()

	ctx := context.Background()
	g := guard.New(local.Store("reports"), nil)
	paused, _ := g.Issue(ctx, local, "nightly/report") // the lease's holder, about to pause
	newer, _ := g.Issue(ctx, local, "nightly/report")  // whoever took over

	res, err := g.Put(ctx, newer, "today.csv", guard.Bytes([]byte("new")), nil)
	fmt.Println(res.Outcome, err)

	_, err = g.Put(ctx, paused, "today.csv", guard.Bytes([]byte("old")), nil)
	fmt.Println(errors.Is(err, guard.ErrStale))
	fmt.Println(err)
	// Output:
	// created <nil>
	// true
	// stale token 1 for s3://reports/today.csv: already written with 2 (scope nightly/report)
}

// embedded opens the embedded store, which is an issuer too, in a temporary folder. The examples
// leave out the errors of their preparation.
func embedded() (local *localstack.Local, remove func()) {
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	if err == nil {
		local, err = localstack.Open(dir, nil)
	}
	if err != nil {
		panic(err)
	}
	return local, func() {
		local.Close()
		os.RemoveAll(dir)
	}
}

// exclusive creates an exclusive scope that owns the bucket, as s3fence init --exclusive does.
func exclusive(g *guard.Guard, local *localstack.Local, scope string) {
	if _, err := issuer.InitExclusive(context.Background(), g, local, scope, issuer.ExclusiveOptions{Owns: []string{"s3://bucket/"}}); err != nil {
		panic(err)
	}
}

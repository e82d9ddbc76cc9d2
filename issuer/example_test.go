package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// Counters in a bucket. Those of [issuer.OpenDynamoDB] are used in the same way.
func ExampleNewS3() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	counters := issuer.NewS3(local.Store("bucket"), "") // on S3: s3store.New(client, "bucket", nil)
	_, _, err := counters.CreateScope(ctx, "report")    // once, as s3fence init does
	if err != nil {
		panic(err)
	}
	for range 2 {
		tok, err := counters.Issue(ctx, "report")
		fmt.Println(tok.Number(), err)
	}
	_, last, err := counters.Peek(ctx, "report")
	fmt.Println("last:", last, err)
	// Output:
	// 1 <nil>
	// 2 <nil>
	// last: 2 <nil>
}

// A lease keeps a second job from starting, and comes with the token to write with.
func ExampleAcquire() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	if _, err := issuer.InitExclusive(ctx, g, local, "report", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/"}}); err != nil {
		panic(err)
	}
	lease, err := issuer.Acquire(ctx, local, "report", issuer.LeaseOptions{Owner: "web1", Guard: g})
	if err != nil {
		panic(err)
	}
	_, err = issuer.Acquire(ctx, local, "report", issuer.LeaseOptions{Owner: "web2", Wait: -1})
	fmt.Println("taken:", errors.Is(err, guard.ErrLeaseHeld))

	work := lease.Context() // it ends if the lease is lost
	s, _ := g.ResumeSession(work, lease.Token(), nil)
	res, err := s.Put(work, "today.csv", guard.Bytes([]byte("berlin,3")), nil)
	fmt.Println(res.Outcome, errors.Join(err, g.Release(ctx), lease.Release(ctx)))
	// Output:
	// taken: true
	// created <nil>
}

// The tokens of an exclusive scope write only under its prefixes.
func ExampleInitExclusive() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	defer g.Release(ctx)
	_, err := issuer.InitExclusive(ctx, g, local, "report", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/out/"}})
	if err != nil {
		panic(err)
	}
	s, _ := g.OpenSession(ctx, local, "report", nil)
	for _, key := range []string{"out/today.csv", "in/today.csv"} {
		_, err := s.Put(ctx, key, guard.Bytes(nil), nil)
		fmt.Println(err)
	}
	// Output:
	// <nil>
	// scope mismatch for s3://bucket/in/today.csv: exclusive scope report owns only s3://bucket/out/
}

// A counter that has gone back, as after a restore, is raised above the numbers in the bucket.
func ExampleS3_Reconcile() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	counters := issuer.NewS3(local.Store("bucket"), "")
	_, _, _ = counters.CreateScope(ctx, "report")

	if _, err := counters.Reconcile(ctx, "report", issuer.ReconcileOptions{AtLeast: 41}); err != nil {
		panic(err)
	}
	tok, err := counters.Issue(ctx, "report")
	fmt.Println(tok.Number(), err)
	// Output: 42 <nil>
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

package guard_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
)

// Build 100 deploys. Then somebody runs build 41 again.
func ExampleGuard_ClaimNumber() {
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
	g := guard.New(local.Store("www"), nil)
	defer g.Release(ctx)
	if _, err := g.MakeNumbered(ctx, "site", "s3://www/"); err != nil { // once
		panic(err)
	}

	deploy := func(build string) error {
		n, err := guard.ParseNumber(build, time.Now())
		if err != nil {
			return err
		}
		tok, _, err := g.ClaimNumber(ctx, "site", n, nil)
		if err != nil {
			return err
		}
		res, err := g.Put(ctx, tok, "index.html", guard.Bytes([]byte("build "+build)), nil)
		fmt.Println(res.Outcome, "by", res.Record.Label())
		return err
	}
	fmt.Println(deploy("100.1"))
	fmt.Println(deploy("41.2"))
	// Output:
	// created by 100.1
	// <nil>
	// stale token 41.2 for s3://www/.s3fence/scopes/site.json: scope site is claimed with 100.1
}

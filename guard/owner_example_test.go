package guard_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
)

// Who wrote this object, and who had the scope before?
func ExampleGuard_Owners() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	defer local.Close()

	ctx := context.Background()
	for _, label := range []string{"build 41", "build 42"} {
		g := guard.New(local.Store("www"), &guard.Options{Owner: guard.Owner{User: "ci", Host: "runner", Label: label}})
		session, _ := g.OpenSession(ctx, local, "site", nil)
		_, _ = session.Put(ctx, "index.html", guard.Bytes([]byte(label)), nil)
	}

	reader := guard.New(local.Store("www"), nil)
	info, _ := reader.Stat(ctx, "index.html")
	fmt.Println("written by", reader.OwnerOf(ctx, "", *info.Record).Label)
	owners, _ := reader.Owners(ctx, "", "site")
	for _, o := range owners {
		fmt.Println(o.Number, o.User, o.Label)
	}
	// Output:
	// written by build 42
	// 2 ci build 42
	// 1 ci build 41
}

// An owner that writes nothing finds out that it was replaced.
func ExampleGuard_WatchClaim() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	defer local.Close()

	ctx := context.Background()
	g := guard.New(local.Store("www"), nil)
	idle, _ := g.OpenSession(ctx, local, "site", nil)
	_, _ = g.OpenSession(ctx, local, "site", nil)

	err = g.WatchClaim(ctx, idle.Token(), 10*time.Millisecond)
	fmt.Println("replaced:", errors.Is(err, guard.ErrStale))
	// Output: replaced: true
}

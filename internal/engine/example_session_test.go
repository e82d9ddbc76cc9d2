package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// A Guard with a profile source writes only to a store that has passed its store test.
func ExampleStoredProfile() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	store := front.Unseal(local.Store("bucket"))

	tok, _ := engine.New(store, nil).Issue(ctx, local, "report")
	issuerOf := func(context.Context, string) (engine.Issuer, error) { return local, nil }

	g := engine.New(store, &engine.Options{Issuer: issuerOf, Profile: engine.StoredProfile(store, "", "minio:9000", "bucket")})
	for _, profile := range []engine.Profile{ // from probe.Report.Profile
		{Endpoint: "minio:9000", Bucket: "bucket", Probe: 2, Failed: []string{"create-race"}},
		{Endpoint: "minio:9000", Bucket: "bucket", Probe: 2, Pass: true, LimitedWrites: true},
	} {
		saver, _, _ := g.ProfileToken(ctx, "")
		_, _ = g.SaveProfile(ctx, saver, "", profile)
		_, err := g.Put(ctx, tok, "today.csv", engine.Bytes([]byte("berlin,3")), nil)
		fmt.Println(err)
	}
	// Output:
	// store not safe for s3://bucket/today.csv: its profile says that it fails: create-race
	// <nil>
}

// The caller vouches for a store that nobody has proven.
func ExampleVouchedProfile() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	store := front.Unseal(local.Store("bucket"))
	saved := engine.GlanceProfile(store, "", "minio:9000", "bucket")
	tok, _ := engine.New(store, nil).Issue(ctx, local, "report")
	issuerOf := func(context.Context, string) (engine.Issuer, error) { return local, nil }

	for _, source := range []engine.ProfileSource{saved, engine.VouchedProfile(saved)} {
		_, err := engine.New(store, &engine.Options{Issuer: issuerOf, Profile: source}).Put(ctx, tok, "today.csv", engine.Bytes(nil), nil)
		fmt.Println("refused:", errors.Is(err, engine.ErrStoreUnsafe))
	}
	// Output:
	// refused: true
	// refused: false
}

func ExampleProfileRoot() {
	fmt.Println(engine.ProfileRoot("data", "data", "team"))
	fmt.Println(engine.ProfileRoot("data", "admin", "team"))
	// Output:
	// team
	// team/data
}

// Requests of your own get the Guard's retry policy.
func ExampleGuard_Retry() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	answers := []error{engine.ErrThrottled, engine.ErrConflict, engine.ErrDenied, nil}

	attempts := 0
	err := g.Retry(ctx, func(context.Context) error {
		attempts++
		return answers[attempts-1]
	})
	fmt.Println(attempts, err)
	// Output: 3 access denied
}

func ExampleGuard_Pause() {
	local, remove := embedded()
	defer remove()
	g := engine.New(front.Unseal(local.Store("bucket")), &engine.Options{MaxAttempts: 2})

	for failures := 1; failures <= 2; failures++ {
		fmt.Println(g.Pause(context.Background(), failures, io.ErrUnexpectedEOF))
	}
	// Output:
	// <nil>
	// gave up after 2 failed attempts: unexpected EOF
}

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
	g := engine.New(front.Unseal(local.Store("www")), nil)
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
		res, err := g.Put(ctx, tok, "index.html", engine.Bytes([]byte("build "+build)), nil)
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
	exclusive(engine.New(front.Unseal(local.Store("www")), nil), local, "site")
	for _, label := range []string{"build 41", "build 42"} {
		g := engine.New(front.Unseal(local.Store("www")), &engine.Options{Owner: engine.Owner{User: "ci", Host: "runner", Label: label}})
		session, _ := g.OpenSession(ctx, local, "site", nil)
		_, _ = session.Put(ctx, "index.html", engine.Bytes([]byte(label)), nil)
		_ = g.Release(ctx)
	}

	reader := engine.New(front.Unseal(local.Store("www")), nil)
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
	g := engine.New(front.Unseal(local.Store("www")), nil)
	exclusive(g, local, "site")
	idle, _ := g.OpenSession(ctx, local, "site", nil)
	_, _ = g.OpenSession(ctx, local, "site", nil)

	err = g.WatchClaim(ctx, idle.Token(), 10*time.Millisecond)
	fmt.Println("replaced:", errors.Is(err, engine.ErrStale))
	// Output: replaced: true
}

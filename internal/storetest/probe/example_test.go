package probe_test

import (
	"context"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/localstack"
)

// Prove a store and save the result, as s3fence doctor --save does.
func ExampleReport_Profile() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	defer local.Close()

	ctx, store := context.Background(), front.Unseal(local.Store("bucket"))
	report, err := probe.Run(ctx, probe.Target{Store: store}, &probe.Options{Quick: true, Overwrites: 10})
	if err != nil {
		panic(err)
	}
	tok, _ := local.Issue(ctx, engine.ProfileScope)
	res, err := engine.New(store, nil).SaveProfile(ctx, tok, "", report.Profile("minio:9000", "bucket"))
	fmt.Println(res.URL, err)

	saved, err := engine.StoredProfile(store, "", "minio:9000", "bucket")(ctx)
	fmt.Println(saved.Pass, saved.UniqueETags, err)
	// Output:
	// s3://bucket/.s3fence/profile.json <nil>
	// true true <nil>
}

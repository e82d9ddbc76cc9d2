package transfer_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/transfer"
)

// A directory is mirrored to a prefix, without its logs, and from there to a second directory.
func Example() {
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	check(err)
	defer os.RemoveAll(dir)
	site := filepath.Join(dir, "site")
	check(os.Mkdir(site, 0o755))
	check(os.WriteFile(filepath.Join(site, "index.html"), []byte("hello"), 0o644))
	check(os.WriteFile(filepath.Join(site, "build.log"), []byte("done"), 0o644))
	local, err := localstack.Open(filepath.Join(dir, "store"), nil) // the embedded store, which is an issuer too
	check(err)
	defer local.Close()

	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil) // on S3: s3store.New(client, "bucket", nil).Guard(nil)
	defer g.Release(ctx)
	_, err = issuer.InitExclusive(ctx, g, local, "site", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/www/"}}) // once
	check(err)
	session, err := g.OpenSession(ctx, local, "site", nil) // takes a token, and claims the scope
	check(err)

	noLogs, err := transfer.Exclude("**/*.log")
	check(err)
	var opts transfer.SyncUpOptions
	opts.Rules = transfer.Rules{noLogs}
	for res, err := range transfer.SyncUp(ctx, g, session.Token(), transfer.Dir(site), "www/", &opts) {
		fmt.Println(res.Outcome, res.Key, err)
	}
	for res, err := range transfer.SyncDown(ctx, g, "www/", filepath.Join(dir, "copy"), nil) {
		fmt.Println(res.Outcome, res.Name, err)
	}
	// Output:
	// created www/index.html <nil>
	// fetched index.html <nil>
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

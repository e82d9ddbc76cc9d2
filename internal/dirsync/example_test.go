package dirsync_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// A tree is uploaded under one token, without its temporary files, and downloaded again. The
// embedded store stands in for a bucket: a program that writes to S3 has an s3store and an
// issuer instead.
func Example() {
	dir, err := os.MkdirTemp("", "s3fence")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	out := filepath.Join(dir, "out")
	for _, name := range []string{"report.csv", "sub/details.csv", "sub/half.tmp"} {
		path := filepath.Join(out, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			log.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("all is well"), 0o600); err != nil {
			log.Fatal(err)
		}
	}
	local, err := localstack.Open(filepath.Join(dir, "store"), nil)
	if err != nil {
		log.Fatal(err)
	}
	defer local.Close()

	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	defer g.Release(ctx)                                // in an exclusive scope, the next run would otherwise wait for minutes
	token, err := g.Issue(ctx, local, "nightly/report") // before the work begins
	if err != nil {
		log.Fatal(err)
	}
	noTemporary, err := dirsync.Exclude("*.tmp")
	if err != nil {
		log.Fatal(err)
	}
	up := &dirsync.UploadOptions{Concurrency: 1} // only to keep the example's output in order
	up.Rules = dirsync.Rules{noTemporary}
	for res, err := range dirsync.Upload(ctx, g, token, dirsync.Dir(out), "reports", up) {
		if err != nil {
			log.Fatal(err) // or continue: the error concerns one file
		}
		fmt.Println(res.Outcome, res.Key, "with token", res.Write.Record.Number)
	}
	down := &dirsync.DownloadOptions{Concurrency: 1}
	for res, err := range dirsync.Download(ctx, g, "reports/sub", filepath.Join(dir, "copy"), down) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(res.Outcome, res.Name, res.Bytes, "bytes")
	}

	// Output:
	// created reports/report.csv with token 1
	// created reports/sub/details.csv with token 1
	// fetched details.csv 11 bytes
}

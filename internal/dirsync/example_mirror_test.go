package dirsync_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// embedded returns a temporary directory, and an embedded store in it, which is an issuer too.
func embedded() (dir string, local *localstack.Local, remove func()) {
	dir, err := os.MkdirTemp("", "s3fence")
	check(err)
	local, err = localstack.Open(filepath.Join(dir, "store"), nil)
	check(err)
	return dir, local, func() { check(local.Close()); check(os.RemoveAll(dir)) }
}

// directory writes files into a new directory inside parent.
func directory(parent string, files fstest.MapFS) dirsync.Source {
	dir, err := os.MkdirTemp(parent, "files")
	check(err)
	check(os.CopyFS(dir, files))
	return dirsync.Dir(dir)
}

// A site is mirrored on two nights, in an exclusive scope.
func ExampleSyncUp() {
	dir, local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	_, err := issuer.InitExclusive(ctx, front.Guard(g), local, "site", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/site/"}})
	check(err)

	for _, site := range []fstest.MapFS{
		{"index.html": {Data: []byte("hello")}, "monday.html": {Data: []byte("rain")}},
		{"index.html": {Data: []byte("hello")}, "tuesday.html": {Data: []byte("sun")}},
	} {
		token, err := local.Issue(ctx, "site")
		check(err)
		var o dirsync.SyncUpOptions
		o.Delete = true
		o.Concurrency = 1 // only to keep the example's output in order
		for res, err := range dirsync.SyncUp(ctx, g, token, directory(dir, site), "site", &o) {
			check(err)
			fmt.Println(res.Outcome, res.Key)
		}
		check(g.Release(ctx)) // or the next owner waits
	}
	// Output:
	// created site/index.html
	// created site/monday.html
	// unchanged site/index.html
	// created site/tuesday.html
	// deleted site/monday.html
}

// A prefix is mirrored to a directory twice. Reading needs no token.
func ExampleSyncDown() {
	dir, local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	token, err := g.Issue(ctx, local, "site")
	check(err)
	_, err = g.Put(ctx, token, "site/index.html", engine.Bytes([]byte("hello")), nil)
	check(err)

	for range 2 {
		for res, err := range dirsync.SyncDown(ctx, g, "site", filepath.Join(dir, "copy"), nil) {
			check(err)
			fmt.Println(res.Outcome, res.Name)
		}
	}
	// Output:
	// fetched index.html
	// unchanged index.html
}

// An upload is interrupted, and its next start continues under the same token.
func ExampleBegin() {
	dir, local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	file, err := state.Open(filepath.Join(dir, "state.db"))
	check(err)
	defer file.Close()
	out := directory(dir, fstest.MapFS{"a.csv": {Data: []byte("a")}, "b.csv": {Data: []byte("b")}})

	for _, interruption := range []error{context.Canceled, nil} {
		token, journal, _, err := dirsync.Begin(ctx, dirsync.BeginOptions{
			File: file, Run: state.Run{Op: "upload", Source: "out", Target: "s3://bucket/reports/"}, Scope: "reports",
			Counter: func(context.Context) (dirsync.Counter, error) { return local, nil },
			Take:    func(ctx context.Context) (engine.Token, error) { return g.Issue(ctx, local, "reports") },
		})
		check(err)
		for res, err := range dirsync.Upload(ctx, g, token, out, "reports", &dirsync.UploadOptions{Journal: journal, Concurrency: 1}) {
			check(err)
			fmt.Println(res.Outcome, res.Key, "with token", token.Number())
			if interruption != nil {
				break
			}
		}
		_, err = dirsync.End(journal, dirsync.EndOptions{Err: interruption})
		check(err)
	}
	// Output:
	// created reports/a.csv with token 1
	// already-applied reports/a.csv with token 1
	// created reports/b.csv with token 1
}

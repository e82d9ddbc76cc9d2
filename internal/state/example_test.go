package state_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/localstack"
)

// A run is interrupted after its first file, and continues with the second. Package dirsync does this
// for directories.
func ExampleFile_Resume() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	file, _ := state.Open(filepath.Join(dir, "state"))
	defer file.Close()

	write := func(j *state.Journal, key string) error {
		step, err := j.Plan(key, 0, time.Unix(1e9, 0)) // the file's size and time
		if err != nil || step.Outcome != "" {
			return err
		}
		if err := step.Begin(); err != nil {
			return err
		}
		res, err := g.Put(ctx, j.Token(), key, engine.Bytes(nil), &engine.PutOptions{Sequence: step.Sequence, WriteID: step.WriteID})
		if err != nil {
			return err
		}
		fmt.Println(res.Outcome, key)
		return step.Done(res.Outcome)
	}
	run := state.Run{Op: "put", Source: "public", Target: "s3://bucket/"}
	tok, _ := g.Issue(ctx, local, "site")
	j, _ := file.Begin(run, tok)
	fmt.Println(write(j, "a.html"), j.Close())

	j, _ = file.Resume(run)
	fmt.Println(write(j, "a.html"), write(j, "b.html"), j.Finish())
	// Output:
	// created a.html
	// <nil> <nil>
	// created b.html
	// <nil> <nil> <nil>
}

// A mirror remembers which file an object was made from, so that it need not compare them again.
func ExampleFile_Mirror() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	file, _ := state.Open(filepath.Join(dir, "state"))
	defer file.Close()

	m, _ := file.Mirror("local", "bucket", "/srv/public")
	m.Remember("a.html", state.Mirrored{Size: 5, Time: time.Unix(1e9, 0), ETag: "5d41402a"})
	_ = m.Close()

	m, _ = file.Mirror("local", "bucket", "/srv/public")
	defer m.Close()
	known, ok := m.Recall("a.html")
	fmt.Println(known.Size, known.ETag, ok)
	// Output: 5 5d41402a true
}

// embedded opens the embedded store, which is also an issuer, in a temporary directory. The examples
// omit error handling in their setup code.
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

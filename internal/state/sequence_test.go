package state_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/localstack"
)

// Two sessions, which could be in two processes, write one key under one token.
func Example() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	check(err)
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	check(err)
	defer local.Close()
	ctx := context.Background()
	_, err = issuer.InitExclusive(ctx, engine.New(front.Unseal(local.Store("bucket")), nil), local, "nightly", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/"}})
	check(err)
	tok, err := local.Issue(ctx, "nightly")
	check(err)

	name := filepath.Join(dir, "sequence") // inside s3fence run: os.Getenv("S3FENCE_SEQUENCE")
	check(state.CreateSequence(name))
	for _, status := range []string{"started", "done"} {
		g := engine.New(front.Unseal(local.Store("bucket")), nil)
		s, err := g.ResumeSession(ctx, tok, &engine.SessionOptions{Next: state.SequenceInFile(name)})
		check(err)
		res, err := s.Put(ctx, "status", engine.Bytes([]byte(status)), nil)
		check(err)
		fmt.Println(res.Outcome, "with sequence", res.Record.Sequence)
		check(g.Release(ctx))
	}
	// Output:
	// created with sequence 1
	// replaced with sequence 2
}

func TestConcurrentCounters(t *testing.T) {
	name := filepath.Join(t.TempDir(), "sequence")
	if err := state.CreateSequence(name); err != nil {
		t.Fatal(err)
	}
	var taken sync.Map
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			next := state.SequenceInFile(name)
			for range 25 {
				n, err := next(t.Context())
				if _, again := taken.LoadOrStore(n, true); again || err != nil {
					t.Errorf("%d: taken before: %v, %v", n, again, err)
				}
			}
		})
	}
	wg.Wait()
	err := state.CreateSequence(name)
	if b, _ := os.ReadFile(name); err != nil || string(b) != "0000000100\n" {
		t.Errorf("the file holds %q, %v", b, err)
	}
}

func TestBadFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "sequence")
	next := state.SequenceInFile(name)
	if _, err := next(t.Context()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
	spent := fmt.Sprintf("%010d\n", int64(engine.MaxSequence))
	for _, bad := range []string{"", "x\n", "0000000001", "-000000001\n", "0000000001\n2", spent} {
		if err := os.WriteFile(name, []byte(bad), 0o600); err != nil {
			t.Fatal(err)
		}
		n, err := next(t.Context())
		if b, _ := os.ReadFile(name); err == nil || n != 0 || string(b) != bad || errors.Is(err, engine.ErrInvalid) != (bad == spent) {
			t.Errorf("%q: %d, %v, and then %q", bad, n, err, b)
		}
	}
}

// Each process of a job creates the file, unless it exists, and then counts.
func TestConcurrentCreate(t *testing.T) {
	dir := t.TempDir()
	for round := range 300 {
		name := filepath.Join(dir, fmt.Sprint(round))
		var sum atomic.Int64
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				created := state.CreateSequence(name)
				n, err := state.SequenceInFile(name)(t.Context())
				if err := errors.Join(created, err); err != nil {
					t.Error(err)
				}
				sum.Add(n)
			})
		}
		wg.Wait()
		if sum.Load() != 1+2+3+4 {
			t.Fatalf("round %d: the sequences add up to %d", round, sum.Load())
		}
	}
}

package engine_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/localstack"
)

func ExampleGuard_Copy() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	tok, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, tok, "today.csv", engine.Bytes([]byte("berlin,3")), nil)

	res, err := g.Copy(ctx, tok, "archive/monday.csv", engine.CopyFrom{Key: "today.csv"}, nil)
	fmt.Println(res.Outcome, res.URL, err)
	// Output: created s3://bucket/archive/monday.csv <nil>
}

func ExampleGuard_Move() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	monday, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, monday, "today.csv", engine.Bytes([]byte("berlin,3")), nil)

	tuesday, _ := g.Issue(ctx, local, "report")
	copied, deleted, err := g.Move(ctx, tuesday, "archive/monday.csv", "today.csv", nil)
	fmt.Println(copied.Outcome, copied.Key, deleted.Outcome, deleted.Key, err)
	// Output: created archive/monday.csv deleted today.csv <nil>
}

// An object from before s3fence gets a token, and keeps its content.
func ExampleGuard_Adopt() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	_, _ = g.Store().Put(ctx, "old.csv", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("plain"))})
	exclusive(g, local, "report")
	defer g.Release(ctx)
	tok, _ := g.Issue(ctx, local, "report")

	res, err := g.Adopt(ctx, tok, "old.csv", nil)
	fmt.Println(res.Outcome, err)
	// Output:
	// adopted <nil>
}

// Append a line. If another write comes between, the function is called again.
func ExampleGuard_Edit() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	for _, day := range []string{"monday", "tuesday"} {
		tok, _ := g.Issue(ctx, local, "report")
		res, err := g.Edit(ctx, tok, "days.txt", func(ctx context.Context, e *engine.Editing) ([]byte, error) {
			line := day + " " + e.Record.WriteID.String() + "\n" // the content must have the write id
			if e.Replaces == nil {
				return []byte(line), nil
			}
			_, r, err := e.Open(ctx)
			if err != nil {
				return nil, err
			}
			defer r.Close()
			old, err := io.ReadAll(r)
			return append(old, line...), err
		}, nil)
		fmt.Println(res.Outcome, res.Bytes, err)
	}
	// Output:
	// created 40 <nil>
	// replaced 81 <nil>
}

// One process begins a multipart write, and another sends the parts and completes it.
func ExampleGuard_NewParts() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	exclusive(g, local, "backup")
	defer g.Release(ctx)
	tok, _ := g.Issue(ctx, local, "backup")
	begun, _ := g.NewParts(ctx, tok, "dump.sql", nil)

	parts, _ := g.OpenParts("dump.sql", begun.ID())
	only, _ := parts.SendPart(ctx, 1, strings.NewReader("the last part"), 13)
	res, err := parts.Complete(ctx, []engine.Part{only}, nil)
	fmt.Println(res.Outcome, err)
	// Output: created <nil>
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

// exclusive creates an exclusive scope that owns the bucket of g.
func exclusive(g *engine.Guard, local *localstack.Local, scope string) {
	if _, err := issuer.InitExclusive(context.Background(), g, local, scope, issuer.ExclusiveOptions{Owns: []string{g.Store().URL("")}}); err != nil {
		panic(err)
	}
}

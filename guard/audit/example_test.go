package audit_test

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/audit"
	"github.com/s3fence/s3fence/localstack"
)

// An audit finds no fault in writes and deletes through s3fence.
func ExampleRun() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, tok, "guarded.csv", guard.Bytes(nil), nil)
	_, _ = g.Put(ctx, tok, "old.csv", guard.Bytes(nil), nil)
	_, _ = g.Delete(ctx, tok, "old.csv", &guard.DeleteOptions{Sequence: 2})

	sum, err := audit.Run(ctx, local.Store("bucket"), nil, func(f audit.Finding) error {
		fmt.Println(f.Kind, f.Key)
		return nil
	})
	fmt.Println(sum.Objects, "objects,", sum.Violations, "violations,", err)
	// Output:
	// 2 objects, 0 violations, <nil>
}

// The audit reads an exported table, such as an inventory, instead of listing the bucket.
func ExampleNewTable() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	table, err := audit.NewTable(strings.NewReader("key,fence_token\nplain.csv,\n"), "inventory.csv", "bucket")
	if err != nil {
		panic(err)
	}
	_, err = audit.Run(ctx, local.Store("bucket"), &audit.Options{From: table}, func(f audit.Finding) error {
		fmt.Println(f.Kind, f.Key)
		return nil
	})
	fmt.Println(err)
	// Output:
	// unfenced plain.csv
	// <nil>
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

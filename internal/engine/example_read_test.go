package engine_test

import (
	"context"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// Download fetches the parts of a large object in parallel.
func ExampleGuard_Download() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	tok, _ := g.Issue(ctx, local, "backup")
	_, _ = g.Put(ctx, tok, "dump.sql", engine.Bytes([]byte("select 1")), nil)
	file, _ := os.CreateTemp("", "dump-*.sql")
	defer os.Remove(file.Name())
	defer file.Close()

	_, err := g.Download(ctx, "dump.sql", file, nil)
	text, _ := os.ReadFile(file.Name())
	fmt.Println(string(text), err)
	// Output: select 1 <nil>
}

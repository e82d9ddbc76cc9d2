package publish_test

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/localstack"
)

// A reader resolves the manifest once, and then reads files of that set only.
func ExamplePublisher_Resolve() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "report")
	_, _ = publish.New(g).Publish(ctx, tok, "reports", []publish.File{memoryFile("sales.csv", "berlin,3")}, nil)

	m, err := publish.New(g).Resolve(ctx, "reports", nil)
	if err != nil {
		panic(err)
	}
	for _, f := range m.Files {
		_, body, err := g.Get(ctx, f.Key("reports"), nil)
		if err != nil {
			panic(err)
		}
		text, _ := io.ReadAll(body)
		body.Close()
		fmt.Printf("%s: %s\n", f.Name, text)
	}
	// Output: sales.csv: berlin,3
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

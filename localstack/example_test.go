package localstack_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
)

func Example() {
	dir, err := os.MkdirTemp("", "s3fence")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer local.Close()

	ctx := context.Background()
	g := guard.New(local.Store("reports"), nil)
	token, err := g.Issue(ctx, local, "nightly/report") // this creates a shared scope that owns the bucket
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("token", token.Number(), "of", token.Scope())

	if _, err := g.Put(ctx, token, "today", guard.Bytes([]byte("all is well")), nil); err != nil {
		log.Fatal(err)
	}
	_, body, err := g.Get(ctx, "today", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	fmt.Println(string(text), err)
	// Output:
	// token 1 of nightly/report
	// all is well <nil>
}

// With MD5 ETags, identical content gets the same ETag again, as on S3.
func ExampleOptions() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, &localstack.Options{MD5ETags: true})
	if err != nil {
		panic(err)
	}
	defer local.Close()

	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	for range 2 {
		tok, _ := g.Issue(ctx, local, "report")
		res, err := g.Put(ctx, tok, "_SUCCESS", guard.Bytes(nil), nil)
		fmt.Println(res.Outcome, res.ETag, err)
	}
	// Output:
	// created d41d8cd98f00b204e9800998ecf8427e <nil>
	// replaced d41d8cd98f00b204e9800998ecf8427e <nil>
}

// Each delivery of an event gets the same token.
func ExampleLocal_IssueFor() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	defer local.Close()

	for _, event := range []string{"monday", "tuesday", "monday"} {
		tok, err := local.IssueFor(context.Background(), "report", event)
		fmt.Println(event, tok.Number(), err)
	}
	// Output:
	// monday 1 <nil>
	// tuesday 2 <nil>
	// monday 1 <nil>
}

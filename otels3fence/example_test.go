package otels3fence_test

import (
	"context"
	"fmt"
	"log"
	"os"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/otels3fence"
)

// Each operation of a Guard becomes a span.
func ExampleNew() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil) // the embedded store, which is an issuer too
	if err != nil {
		log.Fatal(err)
	}
	defer local.Close()

	spans := tracetest.NewSpanRecorder() // stands in for an exporter
	observer, err := otels3fence.New(&otels3fence.Options{TracerProvider: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))})
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), &guard.Options{Observer: observer})
	token, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, token, "today.csv", guard.Bytes([]byte("berlin,3")), nil)

	for _, span := range spans.Ended() {
		fmt.Println(span.Name())
	}
	// Output:
	// s3fence issue
	// s3fence put
}

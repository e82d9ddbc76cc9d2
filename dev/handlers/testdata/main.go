// This program is the function that HANDLER names. The tests add the manual's programs to it.
package main

import (
	"context"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
)

var (
	cfg, _ = config.LoadDefaultConfig(context.Background())
	client = s3.NewFromConfig(cfg)
	// bucket is also the name of the scope and of the counters' table.
	bucket = os.Getenv("BUCKET")
	// fixed is set after a bug fix, which changes every output.
	fixed = os.Getenv("FIXED") != ""
)

func main() {
	name := os.Getenv("HANDLER")
	switch {
	case name == "thumbnail":
		ownerMain()
	case name == "convert" && os.Getenv("UNGUARDED") != "":
		lambda.Start(convertUnguarded)
	case name == "convert":
		convertMain()
	case strings.HasPrefix(name, "guide "):
		startGuide(name)
	case owners[name] != nil:
		lambda.Start(owners[name])
	default:
		startWorker(context.Background(), name)
	}
}

// convertUnguarded is the twin of the function "convert".
func convertUnguarded(ctx context.Context, e events.S3Event) error {
	for _, r := range e.Records {
		if err := twinHandler(client)(ctx, nil, r); err != nil {
			return err
		}
	}
	return nil
}

// own replaces OwnForInvocation in the examples, so that a test can remove the guard, or use up the Wait
// without a real deadline.
func own(ctx context.Context, client *s3.Client, url string, opts *s3fence.Options, work func(context.Context, *s3.Client) error) error {
	if os.Getenv("UNGUARDED") != "" {
		return work(ctx, client)
	}
	if os.Getenv("IMPATIENT") != "" {
		opts.Wait = -1
	}
	return s3fence.OwnForInvocation(ctx, client, url, opts, work)
}

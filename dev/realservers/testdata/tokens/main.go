// Tokens runs the function Write of docs/reference/go.md once for each of its further arguments, which are the
// contents. TestTokenProgram builds it with a copy of that function for each set-up.
//
//	tokens SETUP BUCKET SCOPE CONTENT...
package main

import (
	"context"
	"log"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/localstack"
)

// The copies use these in place of the page's literals. The table has the bucket's name.
var (
	bucket, scope, content string
	embedded               *localstack.Local
)

// writes has the copies, by set-up.
var writes = map[string]func(context.Context, aws.Config, *s3.Client) error{}

func main() {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx)
	if dir := os.Getenv("EMBEDDED"); err == nil && dir != "" {
		embedded, err = localstack.Open(dir, nil)
	}
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true })
	bucket, scope = os.Args[2], os.Args[3]
	for n, text := range os.Args[4:] {
		content = text
		if err := writes[os.Args[1]](ctx, cfg, client); err != nil {
			log.Fatalf("write %d: %v", n+1, err)
		}
	}
}

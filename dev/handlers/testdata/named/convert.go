package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

func main() {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		log.Fatal(err)
	}
	table, err := issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), "s3fence")
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	g := s3store.New(client, os.Getenv("BUCKET"), nil).Guard(nil)
	w := worker.New(g, table, "convert", nil) // the scope
	lambda.Start(w.S3ViaSQS(handler(client)))
}

func handler(client *s3.Client) func(context.Context, *worker.Job, events.S3EventRecord) error {
	return func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
		key := r.S3.Object.URLDecodedKey
		name, isInput := strings.CutPrefix(key, "in/")
		if !isInput || strings.HasSuffix(key, "/") {
			return nil // an output or a folder marker
		}
		in, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &r.S3.Bucket.Name, Key: &key})
		if _, gone := errors.AsType[*types.NoSuchKey](err); gone {
			log.Printf("skipping %q: it has been deleted", key)
			return nil
		}
		if err != nil {
			return err
		}
		defer in.Body.Close()
		if !strings.Contains(*in.ETag, r.S3.Object.ETag) { // an event's ETag has no quotes, and may be empty
			log.Printf("skipping %q: a newer upload has its own event (in a test event, remove the eTag)", key)
			return nil
		}
		data, err := convert(in.Body)
		if err != nil {
			return err
		}
		_, err = job.Put(ctx, "out/"+name, guard.Bytes(data), nil)
		return err
	}
}

// convert stands for your code.
func convert(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(r)
	return bytes.ToUpper(text), err
}

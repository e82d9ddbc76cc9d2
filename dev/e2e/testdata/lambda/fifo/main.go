// FIFO is a Lambda function that keeps the latest message of each group.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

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
	iss, err := issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), "s3fence")
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	g := s3store.New(client, os.Getenv("BUCKET"), nil).Guard(nil)
	w := worker.New(g, iss, "messages", nil) // the scope

	lambda.Start(w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
		if m.Attributes["SequenceNumber"] == "" {
			return errors.New("this handler requires a FIFO queue")
		}
		key := "latest/" + m.Attributes["MessageGroupId"] + ".txt"
		report := []byte("made from " + m.Body)
		_, err := job.Put(ctx, key, guard.Bytes(report), nil)
		return err
	}))
}

// Update is a Lambda function that adds each message to one object.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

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
	iss, err := issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), "s3fence") // the table
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	g := s3store.New(client, os.Getenv("BUCKET"), nil).Guard(nil)
	w := worker.New(g, iss, "updates", nil) // the scope

	lambda.Start(w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
		_, err := job.Update(ctx, "seen.json", func(old []byte) ([]byte, error) {
			set := struct {
				Seen map[string]bool
			}{Seen: map[string]bool{}}
			if old != nil {
				if err := json.Unmarshal(old, &set); err != nil {
					return nil, err
				}
			}
			set.Seen[m.Body] = true
			return json.Marshal(set)
		}, nil)
		return err
	}))
}

// Lambda is a function that stores the latest message of each message group of an SQS FIFO queue in
// reports/GROUP.json. A redelivered message cannot overwrite the output of a newer one. README.md explains
// how to deploy the function.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config" //nolint:depguard // a program of its own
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
	table, err := issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), os.Getenv("TABLE"))
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	g := s3store.New(client, os.Getenv("BUCKET"), nil).Guard(nil)
	opts := &worker.Options{ReportBatchItemFailures: true} // the trigger in template.yaml has this setting
	lambda.Start(worker.New(g, table, "reports", opts).SQS(handle))
}

func handle(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	// In a standard queue, a crash in mid-batch would let older messages overwrite newer output.
	if m.Attributes["SequenceNumber"] == "" {
		return errors.New("this handler requires a FIFO queue")
	}
	key := "reports/" + m.Attributes["MessageGroupId"] + ".json"
	report, err := json.Marshal(map[string]string{"message": m.Body, "stamp": job.Stamp()})
	if err != nil {
		return err
	}
	res, err := job.Put(ctx, key, guard.Bytes(report), nil)
	if err != nil {
		return err
	}
	log.Printf("message %s: %s", m.MessageId, res.Outcome)
	return nil
}

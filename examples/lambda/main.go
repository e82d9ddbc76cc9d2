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
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
)

func main() {
	cfg, err := config.LoadDefaultConfig(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	opts := &s3fence.WorkerOptions{ReportBatchItemFailures: true} // the trigger in template.yaml has this setting
	w, err := s3fence.NewWorker(client, "s3://"+os.Getenv("BUCKET")+"/reports/", opts)
	if err != nil {
		log.Fatal(err)
	}
	lambda.Start(w.SQS(handle))
}

func handle(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
	// In a standard queue, a crash in mid-batch would let older messages overwrite newer output.
	if m.Attributes["SequenceNumber"] == "" {
		return errors.New("this handler requires a FIFO queue")
	}
	key := "reports/" + m.Attributes["MessageGroupId"] + ".json"
	report, err := json.Marshal(map[string]string{"message": m.Body})
	if err != nil {
		return err
	}
	res, err := job.Put(ctx, key, s3fence.Bytes(report), nil)
	if err != nil {
		return err
	}
	log.Printf("message %s: %s", m.MessageId, res.Outcome)
	return nil
}

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// startWorker runs an example of package worker.
func startWorker(ctx context.Context, name string) {
	iss, err := issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), bucket)
	if err != nil {
		log.Fatal(err)
	}
	g := s3store.New(client, bucket, nil).Guard(nil)
	w := worker.New(g, iss, bucket, nil)
	switch name {
	case "put":
		workerMain()
	case "update":
		updateMain()
	case "sequence":
		lambda.Start(w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
			key := "latest/today.txt"
			body := guard.Bytes([]byte("fixed " + m.Body))
			_, err := job.Put(ctx, key, body, &guard.PutOptions{Sequence: 2})
			return err
		}))
	case "eventbridge":
		lambda.Start(func(ctx context.Context, e events.EventBridgeEvent) error {
			// the conversion in ExampleWorker_BeginS3_eventBridge
			if err != nil {
				return err
			}
			return saveEvent(ctx, job, record)
		})
	case "s3":
		lambda.Start(w.S3(saveEvent))
	case "stream":
		lambda.Start(w.Kafka(saveEvent))
	case "replay":
		w := worker.New(g, iss, bucket, &worker.Options{Replay: "rounding-fix"})
		lambda.Start(w.Kafka(saveEvent))
	}
}

func saveEvent[E any](ctx context.Context, job *worker.Job, event E) error {
	_, err := job.Put(ctx, "today.txt", guard.Bytes(fmt.Appendf(nil, "%+v fixed:%t", event, fixed)), nil)
	return err
}

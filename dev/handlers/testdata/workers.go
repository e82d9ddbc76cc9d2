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
			body := guard.Bytes([]byte("fixed " + m.Body + " " + job.Stamp()))
			// dev/testdata/0.17.0/events.md prints Sequence:
			return err
		}))
	case "eventbridge":
		w := worker.New(g, nil, bucket, &worker.Options{Order: worker.OrderBySource})
		lambda.Start(func(ctx context.Context, e events.EventBridgeEvent) error {
			// the conversion in ExampleWorker_BeginS3_eventBridge
			if err != nil {
				return err
			}
			return saveEvent(ctx, job, record)
		})
	case "by source":
		handle := saveEvent[events.S3EventRecord]
		// docs/reference/named-workers.md prints Order: worker
	case "position":
		orders := issuer.NewPosition("cluster", "orders", "topic")
		token := func(r events.KafkaRecord) (guard.Token, error) {
			return orders.Token(fmt.Sprint("orders/", r.Partition), r.Offset)
		}
		lambda.Start(worker.New(g, nil, "", nil).Kafka(token, saveEvent))
	case "stream":
		lambda.Start(w.Kafka(nil, saveEvent))
	case "replay":
		// dev/testdata/0.17.0/events.md prints Replay:
		lambda.Start(w.Kafka(nil, saveEvent))
	}
}

func saveEvent[E any](ctx context.Context, job *worker.Job, event E) error {
	_, err := job.Put(ctx, "today.txt", guard.Bytes(fmt.Appendf(nil, "%+v fixed:%t %s", event, fixed, job.Stamp())), nil)
	return err
}

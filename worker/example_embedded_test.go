package worker_test

import (
	"context"
	"fmt"
	"os"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// A redelivered event does not write twice, and does not overwrite newer output.
func ExampleWorker_Begin() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	w := worker.New(g, local, "reports", nil)

	for _, event := range []string{"monday", "monday", "tuesday", "monday"} {
		job, err := w.Begin(ctx, event)
		if err != nil {
			panic(err)
		}
		res, err := job.Put(ctx, "today.txt", guard.Bytes([]byte(event)), nil)
		fmt.Println(event, res.Outcome, err)
	}
	// Output:
	// monday created <nil>
	// monday already-applied <nil>
	// tuesday replaced <nil>
	// monday superseded <nil>
}

// If the trigger has ReportBatchItemFailures, the handler can list the messages that SQS must deliver again.
func ExampleWorker_SQS_failures() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	w := worker.New(g, local, "reports", &worker.Options{ReportBatchItemFailures: true})
	handler := w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
		_, err := job.Put(ctx, m.Body, guard.Bytes([]byte("a report")), nil)
		return err
	})

	answer, err := handler(ctx, events.SQSEvent{Records: []events.SQSMessage{
		{MessageId: "good", Body: "today.txt"},
		{MessageId: "without a key"},
	}})
	fmt.Println(answer.BatchItemFailures, err)
	// Output: [{without a key}] <nil>
}

// On AWS, the notification of an older upload cannot overwrite newer output, even if it arrives last.
func ExampleWorker_S3() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	w := worker.New(g, local, "s3://bucket/small/", nil)
	handler := w.S3(func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
		res, err := job.Put(ctx, "small/"+r.S3.Object.Key, guard.Bytes([]byte(r.S3.Object.Sequencer)), nil)
		fmt.Println(res.Outcome)
		return err
	})

	var event events.S3Event
	for _, sequencer := range []string{"0055AED6DCD90281E6", "0055AED6DCD90281E5"} {
		event.Records = append(event.Records, events.S3EventRecord{EventSource: "aws:s3", EventName: "ObjectCreated:Put", S3: events.S3Entity{
			Bucket: events.S3Bucket{Name: "uploads"}, Object: events.S3Object{Key: "cat.jpg", ETag: "e", Sequencer: sequencer},
		}})
	}
	fmt.Println(handler(ctx, event))
	// Output:
	// created
	// superseded
	// <nil>
}

func ExampleWorker_Kafka() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	handler := worker.New(g, local, "orders", nil).Kafka(func(ctx context.Context, job *worker.Job, r events.KafkaRecord) error {
		res, err := job.Put(ctx, r.Key, guard.Bytes([]byte(r.Value)), nil)
		fmt.Println(res.Outcome, res.Key)
		return err
	})

	fmt.Println(handler(ctx, events.KafkaEvent{Records: map[string][]events.KafkaRecord{
		"orders-3": {{Topic: "orders", Partition: 3, Offset: 41, Key: "customer-7", Value: "paid"}},
	}}))
	// Output:
	// created customer-7
	// <nil>
}

func ExampleWorker_Kinesis() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	handler := worker.New(g, local, "clicks", nil).Kinesis(func(ctx context.Context, job *worker.Job, r events.KinesisEventRecord) error {
		res, err := job.Put(ctx, r.Kinesis.PartitionKey, guard.Bytes(r.Kinesis.Data), nil)
		fmt.Println(res.Outcome, res.Key)
		return err
	})

	answer, err := handler(ctx, events.KinesisEvent{Records: []events.KinesisEventRecord{{
		EventID: "shardId-000000000000:1", EventSourceArn: "arn:aws:kinesis:eu-west-1:123456789012:stream/clicks",
		Kinesis: events.KinesisRecord{PartitionKey: "page-7", SequenceNumber: "1", Data: []byte("3")},
	}}})
	fmt.Println(len(answer.BatchItemFailures), err)
	// Output:
	// created page-7
	// 0 <nil>
}

func ExampleWorker_EventBridge() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	handler := worker.New(g, local, "reports", nil).EventBridge(func(ctx context.Context, job *worker.Job, e events.EventBridgeEvent) error {
		res, err := job.Put(ctx, "today.json", guard.Bytes(e.Detail), nil)
		fmt.Println(res.Outcome)
		return err
	})

	fmt.Println(handler(ctx, events.EventBridgeEvent{ID: "tick-1", Detail: []byte("{}")}))
	// Output:
	// created
	// <nil>
}

// embedded opens the embedded store, which is also an issuer, in a temporary directory. The examples
// omit error handling in their setup code.
func embedded() (local *localstack.Local, remove func()) {
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	if err == nil {
		local, err = localstack.Open(dir, nil)
	}
	if err != nil {
		panic(err)
	}
	return local, func() {
		local.Close()
		os.RemoveAll(dir)
	}
}

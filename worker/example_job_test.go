package worker_test

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

// With a fresh job, a retry replaces what the failed delivery wrote.
func ExampleJob_Fresh() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	w := worker.New(guard.New(local.Store("bucket"), nil), local, "imports", nil)

	for _, status := range []string{"FAILED", "DONE"} {
		job, err := w.Begin(ctx, "monday")
		if err == nil {
			job, err = job.Fresh(ctx)
		}
		if err != nil {
			panic(err)
		}
		res, err := job.Put(ctx, "status/monday", guard.Bytes([]byte(status+"\n# "+job.Stamp())), nil)
		fmt.Println(status, res.Outcome, err)
	}
	// Output:
	// FAILED created <nil>
	// DONE replaced <nil>
}

// With OrderBySource, S3 notifications that arrive through an SQS queue need no DynamoDB table.
func ExampleWorker_SQSEach() {
	local, remove := embedded()
	defer remove()
	w := worker.New(guard.New(local.Store("bucket"), nil), nil, "thumbnails", &worker.Options{Order: worker.OrderBySource})
	convert := w.S3(func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
		res, err := job.Put(ctx, "small/"+r.S3.Object.URLDecodedKey, guard.Bytes([]byte("a picture")), nil)
		fmt.Println(res.Outcome, res.Key)
		return err
	})
	handler := w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
		var notification events.S3Event
		if err := json.Unmarshal([]byte(m.Body), &notification); err != nil {
			return err
		}
		return convert(ctx, notification)
	})

	body := `{"Records": [{"eventSource": "aws:s3", "s3": {"bucket": {"name": "uploads"}, "object": {"key": "cat.jpg", "sequencer": "0055AED6DCD90281E5"}}}]}`
	fmt.Println(handler(context.Background(), events.SQSEvent{Records: []events.SQSMessage{
		{MessageId: "first", Body: body},
		{MessageId: "sent twice", Body: body},
	}}))
	// Output:
	// created small/cat.jpg
	// already-applied small/cat.jpg
	// {[]} <nil>
}

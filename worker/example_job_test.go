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
		res, err := job.Put(ctx, "status/monday", guard.Bytes([]byte(status)), nil)
		fmt.Println(status, res.Outcome, err)
	}
	// Output:
	// FAILED created <nil>
	// DONE replaced <nil>
}

// A message that names its event keeps its token, even if the producer sends it twice.
func ExampleWorker_SQSEach() {
	local, remove := embedded()
	defer remove()
	w := worker.New(guard.New(local.Store("bucket"), nil), local, "s3://bucket/receipts/", nil)
	handler := w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
		var payment struct{ ID string }
		if err := json.Unmarshal([]byte(m.Body), &payment); err != nil {
			return err
		}
		job, err := w.Begin(ctx, payment.ID)
		if err != nil {
			return err
		}
		res, err := job.Put(ctx, "receipts/"+payment.ID, guard.Bytes([]byte("paid")), nil)
		fmt.Println(res.Outcome, res.Key)
		return err
	})

	fmt.Println(handler(context.Background(), events.SQSEvent{Records: []events.SQSMessage{
		{MessageId: "first", Body: `{"id": "7"}`},
		{MessageId: "sent twice", Body: `{"id": "7"}`},
	}}))
	// Output:
	// created receipts/7
	// already-applied receipts/7
	// {[]} <nil>
}

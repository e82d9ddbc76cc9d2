package binding

import (
	"context"
	"encoding/json"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/trigger"
	"github.com/s3fence/s3fence/worker"
)

// changes handles an event of s3_changes. It divides a queue's batch itself, as for s3_via_sqs.
func (in *invocation) changes(ctx context.Context, inputs string) (any, error) {
	if _, err := in.w.S3Changes(inputs, nil)(ctx, nil); err != nil { // an empty payload only checks the inputs
		return nil, err
	}
	if trigger.IsQueued(in.event) {
		return in.batch(ctx, in.w.SQSEach(func(ctx context.Context, m events.SQSMessage) error { return in.queuedChanges(ctx, inputs, m) }))
	}
	if _, err := trigger.Changes(in.event); err != nil {
		return nil, badEvent(err)
	}
	calls := 0
	_, err := in.w.S3Changes(inputs, func(ctx context.Context, job *worker.Job, bucket, key string) error {
		calls++
		return in.runJob(ctx, job, reply{"record": calls - 1, "bucket": bucket, "key": key})
	})(ctx, in.event)
	return nil, firstError(err)
}

// queuedChanges tries every change in a message, and returns the first error.
func (in *invocation) queuedChanges(ctx context.Context, inputs string, m events.SQSMessage) error {
	changes, err := trigger.ChangesIn(m.Body)
	if err != nil {
		return badEvent(err)
	}
	return in.eachRecord(ctx, m, len(changes), func(ctx context.Context, i int) error {
		_, err := in.w.S3Changes(inputs, func(_ context.Context, job *worker.Job, bucket, key string) error {
			return in.runJob(ctx, job, reply{"record": json.Number(m.ReceiptHandle), "part": i, "bucket": bucket, "key": key})
		})(reservedContext{ctx}, changes[i].Notification())
		return err
	})
}

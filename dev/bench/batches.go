package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
)

const batchSize = 10

// batches replace ten small objects: by plain PUTs in turn, and as an SQS batch that a worker handles concurrently.
// A message that fails makes its whole batch fail.
func (b *eventBench) batches() ways {
	var names []string
	for i := range batchSize {
		names = append(names, fmt.Sprint("batch/", i))
	}
	batch := func(body func(name string) string) (batch events.SQSEvent) {
		for _, name := range names {
			batch.Records = append(batch.Records, events.SQSMessage{MessageId: rand.Text(), EventSource: "aws:sqs", Body: body(name)})
		}
		return batch
	}
	output := func(unique string) []byte {
		body := make([]byte, smallOutput)
		copy(body, unique)
		return body
	}
	return ways{
		func(ctx context.Context, _ int) error {
			for _, name := range names {
				if err := b.putPlain(ctx, name, output(rand.Text())); err != nil {
					return err
				}
			}
			return nil
		},
		func(ctx context.Context, _ int) error {
			_, err := b.worker.SQS(func(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
				_, err := job.Put(ctx, "out/recorded/"+m.Body, s3fence.Bytes(output(rand.Text())), nil)
				return err
			})(ctx, batch(func(name string) string { return name }))
			return err
		},
		func(ctx context.Context, _ int) error {
			payload, err := json.Marshal(batch(func(name string) string { return string(b.notification(name)) }))
			if err != nil {
				return err
			}
			return b.deliver(ctx, payload, func(ctx context.Context, job *s3fence.Job, key string) error {
				_, err := job.Put(ctx, key, s3fence.Bytes(output(rand.Text())), nil)
				return err
			})
		},
	}
}

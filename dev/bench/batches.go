package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
	fenced "github.com/s3fence/s3fence/worker"
)

const batchSize = 10

// compareBatches writes ten objects of 4 KiB again and again: by plain PUTs in turn, and as an SQS batch that
// a worker handles side by side. It writes the median time of each, and their ratio.
func (r *runner) compareBatches(ctx context.Context, table engine.EventIssuer, out io.Writer) error {
	client := newClient(r.endpoint, r.server.AccessKey, r.server.SecretKey, batchSize)
	w := fenced.New(s3store.New(client, r.base.bucket, nil).Guard(nil), table, "events", &fenced.Options{Concurrency: batchSize})
	deliver := w.SQS(func(ctx context.Context, job *fenced.Job, m events.SQSMessage) error {
		body := make([]byte, 4<<10)
		copy(body, job.Stamp())
		_, err := job.Put(ctx, "batches/guarded/"+m.Body, engine.Bytes(body), nil)
		return err
	})
	var plain, guarded []time.Duration
	for n := range r.runs * r.eventsPerRun() / batchSize {
		var batch events.SQSEvent
		for i := range batchSize {
			batch.Records = append(batch.Records, events.SQSMessage{MessageId: fmt.Sprint(n, "-", i), Body: fmt.Sprint(i)})
		}
		began := time.Now()
		for _, m := range batch.Records {
			put := &s3.PutObjectInput{Bucket: &r.base.bucket, Key: new("batches/plain/" + m.Body), Body: bytes.NewReader(make([]byte, 4<<10))}
			if _, err := client.PutObject(ctx, put); err != nil {
				return err
			}
		}
		plain = append(plain, time.Since(began))

		began = time.Now()
		answer, err := deliver(ctx, batch)
		if err != nil {
			return err
		}
		if len(answer.BatchItemFailures) > 0 {
			return fmt.Errorf("the messages %v have failed", answer.BatchItemFailures)
		}
		guarded = append(guarded, time.Since(began))
	}
	fmt.Fprintf(out, "\n%d batches of %d messages, each with an object of 4 KiB, without KMS\n\n", len(guarded), batchSize)
	fmt.Fprintf(out, "| write | plain PUTs in turn, ms | under the guard, ms | ratio |\n|---|---|---|---|\n")
	fmt.Fprintf(out, "| a batch with Concurrency %d | %.0f | %.0f | %.2f |\n", batchSize, medianMillis(plain), medianMillis(guarded), medianMillis(guarded)/medianMillis(plain))
	return nil
}

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
	fenced "github.com/s3fence/s3fence/worker"
)

// eventsPerRun returns how many events each run has.
func (r *runner) eventsPerRun() int {
	if r.quick {
		return 20
	}
	return 100
}

// compareEvents replaces one object of 4 KiB again and again, by plain PUTs and by the stamped events of a
// worker with a counter in dynalite. It writes the median time of each, and their ratio.
func (r *runner) compareEvents(ctx context.Context, out io.Writer) error {
	return r.withTable(ctx, "bench", func(table *issuer.DynamoDB) error { return r.compareWorker(ctx, table, out) })
}

func (r *runner) compareWorker(ctx context.Context, table *issuer.DynamoDB, out io.Writer) error {
	if _, _, err := table.CreateScope(ctx, "events"); err != nil {
		return err
	}
	client := newClient(r.endpoint, r.server.AccessKey, r.server.SecretKey, 1)
	w := fenced.New(s3store.New(client, r.base.bucket, nil).Guard(nil), table, "events", nil)

	var plain, events []time.Duration
	for n := range r.runs * r.eventsPerRun() {
		body := make([]byte, 4<<10)
		began := time.Now()
		if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &r.base.bucket, Key: new("events/plain"), Body: bytes.NewReader(body)}); err != nil {
			return err
		}
		plain = append(plain, time.Since(began))

		began = time.Now()
		job, err := w.Begin(ctx, fmt.Sprint(n))
		if err != nil {
			return err
		}
		copy(body, job.Stamp())
		if _, err := job.Put(ctx, "events/guarded", engine.Bytes(body), nil); err != nil {
			return err
		}
		events = append(events, time.Since(began))
	}
	fmt.Fprintf(out, "\nOne object of 4 KiB, replaced %d times in a row, without KMS\n\n", len(events))
	fmt.Fprintf(out, "| write | a plain PUT, ms | under the guard, ms | ratio |\n|---|---|---|---|\n")
	fmt.Fprintf(out, "| a worker's event | %.1f | %.1f | %.2f |\n", medianMillis(plain), medianMillis(events), medianMillis(events)/medianMillis(plain))
	if err := r.compareBatches(ctx, table, out); err != nil {
		return err
	}
	return r.compareUpdates(ctx, table, out)
}

func medianMillis(all []time.Duration) float64 {
	return slices.Sorted(slices.Values(all))[len(all)/2].Seconds() * 1000
}

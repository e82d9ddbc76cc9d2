package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/workerscope"
	fenced "github.com/s3fence/s3fence/worker"
)

const smallOutput, largeOutput = 4 << 10, 100 << 20

// eventsPerRun returns how many events each run has.
func (r *runner) eventsPerRun() int {
	if r.quick {
		return 20
	}
	return 100
}

// An eventBench has a plain client, and a worker whose scope is the prefix out/. No handler reads an input.
type eventBench struct {
	*runner
	plain  *s3.Client
	worker *fenced.Worker
}

// compareEvents times a worker's events, whose table is in dynalite, beside plain requests.
func (r *runner) compareEvents(ctx context.Context, out io.Writer) error {
	return r.withTable(ctx, "bench", func(table *issuer.DynamoDB) error {
		b, err := r.newEventBench(ctx, table)
		if err != nil {
			return err
		}
		events := r.runs * r.eventsPerRun()
		fmt.Fprintf(out, "\nMedian times without KMS, and their ratios to plain requests\n\n")
		fmt.Fprintf(out, "| work | times | plain, ms | with an event record, ms | ratio | S3Changes, ms | ratio |\n|---|---|---|---|---|---|---|\n")
		for _, c := range []comparison{
			{title: "create 4 KiB", times: events, ways: b.puts(smallOutput, func(n int) string { return fmt.Sprint("new/", n) })},
			{title: "replace 4 KiB", times: events, ways: b.puts(smallOutput, func(int) string { return "small" })},
			{title: "delete", times: events, ways: b.deletes(), before: b.puts(smallOutput, deletedName)},
			{title: fmt.Sprintf("a batch of %d: plain PUTs in turn, or with that Concurrency", batchSize), times: events / batchSize, ways: b.batches()},
			{title: "replace 100 MiB", times: r.runs, ways: b.puts(largeOutput, func(int) string { return "large" })},
		} {
			if err := c.run(ctx, out); err != nil {
				return fmt.Errorf("%s: %w", c.title, err)
			}
		}
		return r.compareUpdates(ctx, table, out)
	})
}

func (r *runner) newEventBench(ctx context.Context, table *issuer.DynamoDB) (*eventBench, error) {
	client := newClient(r.endpoint, r.server.AccessKey, r.server.SecretKey, batchSize)
	b := &eventBench{runner: r, plain: client}
	err := workerscope.Create(ctx, client, table, b.url("out/"))
	if err == nil {
		b.worker, err = s3fence.NewWorker(client, b.url("out/"), &s3fence.WorkerOptions{Issuer: table, Concurrency: batchSize})
	}
	return b, err
}

func (b *eventBench) url(key string) string { return "s3://" + b.base.bucket + "/" + key }

// A way does a piece of work for the nth time.
type way func(ctx context.Context, n int) error

// ways do the same work with plain requests, with the recorded token of an event, and with S3Changes.
type ways [3]way

// A comparison is a row of the table.
type comparison struct {
	title string
	times int
	// before, if it is set, prepares each piece of work, and is not timed.
	ways, before ways
}

// run takes the ways in turn. A first round is not timed, since it opens connections, and creates what is replaced.
func (c comparison) run(ctx context.Context, out io.Writer) error {
	var times [len(c.ways)][]time.Duration
	for n := range c.times + 1 {
		for i, do := range c.ways {
			if prepare := c.before[i]; prepare != nil {
				if err := prepare(ctx, n); err != nil {
					return err
				}
			}
			began := time.Now()
			if err := do(ctx, n); err != nil {
				return err
			}
			times[i] = append(times[i], time.Since(began))
		}
	}
	plain := medianMillis(times[0][1:])
	fmt.Fprintf(out, "| %s | %d | %.1f |", c.title, c.times, plain)
	for _, all := range times[1:] {
		median := medianMillis(all[1:])
		fmt.Fprintf(out, " %.1f | %.2f |", median, median/plain)
	}
	fmt.Fprintln(out)
	return nil
}

// puts write outputs whose content never repeats.
func (b *eventBench) puts(size int, name func(n int) string) ways {
	body := make([]byte, size)
	return ways{
		func(ctx context.Context, n int) error {
			copy(body, rand.Text())
			return b.putPlain(ctx, name(n), body)
		},
		func(ctx context.Context, n int) error {
			job, err := b.worker.Begin(ctx, rand.Text())
			if err == nil {
				copy(body, rand.Text())
				_, err = job.Put(ctx, "out/recorded/"+name(n), s3fence.Bytes(body), nil)
			}
			return err
		},
		func(ctx context.Context, n int) error {
			return b.deliver(ctx, b.notification(name(n)), func(ctx context.Context, job *s3fence.Job, output string) error {
				copy(body, rand.Text())
				_, err := job.Put(ctx, output, s3fence.Bytes(body), nil)
				return err
			})
		},
	}
}

// putPlain sends a large body in parts, as the workers do.
func (b *eventBench) putPlain(ctx context.Context, name string, body []byte) (err error) {
	key := "plain/" + name
	if len(body) < partSize {
		_, err = b.plain.PutObject(ctx, &s3.PutObjectInput{Bucket: &b.base.bucket, Key: &key, Body: bytes.NewReader(body)})
		return err
	}
	_, err = transfermanager.New(b.plain, func(o *transfermanager.Options) {
		o.PartSizeBytes = partSize
		o.Concurrency = partsAtOnce
	}).UploadObject(ctx, &transfermanager.UploadObjectInput{Bucket: &b.base.bucket, Key: &key, Body: bytes.NewReader(body)})
	return err
}

func deletedName(n int) string { return fmt.Sprint("deleted/", n) }

// deletes remove outputs.
func (b *eventBench) deletes() ways {
	return ways{
		func(ctx context.Context, n int) error {
			_, err := b.plain.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.base.bucket, Key: new("plain/" + deletedName(n))})
			return err
		},
		func(ctx context.Context, n int) error {
			job, err := b.worker.Begin(ctx, rand.Text())
			if err == nil {
				_, err = job.Delete(ctx, "out/recorded/"+deletedName(n), nil)
			}
			return err
		},
		func(ctx context.Context, n int) error {
			return b.deliver(ctx, b.notification(deletedName(n)), func(ctx context.Context, job *s3fence.Job, output string) error {
				_, err := job.Delete(ctx, output, nil)
				return err
			})
		},
	}
}

// notification returns the event of a change of an input.
func (b *eventBench) notification(name string) json.RawMessage {
	const record = `{"eventSource": "aws:s3", "eventName": "ObjectCreated:Put", "s3": {"bucket": {"name": %q}, "object": {"key": %q}}}`
	return fmt.Appendf(nil, `{"Records": [`+record+`]}`, b.base.bucket, "in/"+name)
}

// deliver invokes a handler of changes, which calls write with the key of each input's output.
func (b *eventBench) deliver(ctx context.Context, payload json.RawMessage, write func(context.Context, *s3fence.Job, string) error) error {
	_, err := b.worker.S3Changes(b.url("in/"), func(ctx context.Context, job *s3fence.Job, _, key string) error {
		return write(ctx, job, "out/"+strings.TrimPrefix(key, "in/"))
	})(ctx, payload)
	return err
}

func medianMillis(all []time.Duration) float64 {
	return slices.Sorted(slices.Values(all))[len(all)/2].Seconds() * 1000
}

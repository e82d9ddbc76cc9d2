// Consumer is a worker that TestWorkersOfTwoReleases and TestFormats build. They also build it
// against the last release, so it must compile with both. Its argument is the URL of a shared scope, or
// else the name of a bucket, its table and its scope. Each line of its input is a delivery,
//
//	SOURCE NUMBER ACTION KEY
//
// and it answers with the outcome of the action, or with the reason of its refusal.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

func main() {
	ctx := context.Background()
	cfg := must(config.LoadDefaultConfig(ctx))
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true })
	var workerFor func(source string) *worker.Worker
	if scope := os.Args[1]; strings.HasPrefix(scope, "s3://") {
		opts := s3fence.WorkerOptions{Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: &logLevel, ReplaceAttr: crashAfterPut}))}
		if dir := os.Getenv("S3FENCE_LOCAL"); dir != "" {
			embedded := must(localstack.Open(dir, nil))
			defer embedded.Close()
			opts.Embedded = embedded
			client = nil
		}
		w := must(s3fence.NewWorker(client, scope, &opts))
		workerFor = func(string) *worker.Worker { return w }
	} else {
		workerFor = namedWorkers(ctx, cfg, client, scope)
	}

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var d delivery
		must(fmt.Sscan(lines.Text(), &d.source, &d.number, &d.action, &d.key))
		if err := d.deliver(ctx, workerFor(d.source)); err != nil {
			log.Print(err)
		}
		fmt.Println(d.answer)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// namedWorkers returns a function that chooses the worker for a source, in a named scope.
func namedWorkers(ctx context.Context, cfg aws.Config, client *s3.Client, name string) func(source string) *worker.Worker {
	iss := must(issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), name))
	g := s3store.New(client, name, nil).Guard(nil)
	byIssuer := worker.New(g, iss, name, nil)
	replay := worker.New(g, iss, name, &worker.Options{Replay: "again"})
	return func(source string) *worker.Worker {
		if source == "replay" {
			return replay
		}
		return byIssuer
	}
}

// logLevel is lowered by the action "crash", so that the next PUT is logged.
var logLevel slog.LevelVar

// crashAfterPut ends the process at the debug record of a PUT, which follows its response and precedes the release of its attempt.
func crashAfterPut(_ []string, a slog.Attr) slog.Attr {
	if logLevel.Level() == slog.LevelDebug && a.Key == slog.MessageKey && a.Value.String() == "put" {
		fmt.Println("crashed")
		os.Exit(0)
	}
	return a
}

// A delivery is a line of the input. The key and the number identify its event.
type delivery struct {
	source, action, key string
	number              int64
	answer              string
}

func (d *delivery) deliver(ctx context.Context, w *worker.Worker) (err error) {
	id := fmt.Sprint(d.key, "-", d.number)
	sequence := fmt.Sprint(1e18 + d.number)
	sent := time.Unix(1_780_000_000+d.number, 0)
	switch d.source {
	case "sqs", "fifo", "replay":
		m := events.SQSMessage{MessageId: id, EventSourceARN: "arn:queue"}
		if d.source == "fifo" {
			m.EventSourceARN += ".fifo"
			m.Attributes = map[string]string{"MessageGroupId": d.key, "SequenceNumber": sequence}
		}
		_, err = w.SQS(handler[events.SQSMessage](d))(ctx, events.SQSEvent{Records: []events.SQSMessage{m}})
	case "s3", "upload", "sequencer", "expiry", "restore":
		r := events.S3EventRecord{EventSource: "aws:s3", EventName: "ObjectCreated:Put", EventTime: sent}
		switch {
		case d.source == "expiry":
			r.EventName = "LifecycleExpiration:Delete"
		case d.source == "restore":
			r.EventName = "ObjectRestore:Completed"
		case d.action == "delete":
			r.EventName = "ObjectRemoved:Delete"
		}
		r.S3.Bucket.Name = "inputs"
		r.S3.Object = events.S3Object{Key: d.key, URLDecodedKey: d.key, Sequencer: fmt.Sprintf("006A18C430%08X", d.number)}
		if d.source == "upload" && d.action != "delete" { // the others count as backfills
			r.S3.Object.ETag = id
		}
		err = w.S3(handler[events.S3EventRecord](d))(ctx, events.S3Event{Records: []events.S3EventRecord{r}})
	case "kinesis":
		r := events.KinesisEventRecord{EventID: "shardId-000000000007:" + sequence, EventSourceArn: "arn:stream/" + d.key}
		r.Kinesis = events.KinesisRecord{PartitionKey: d.key, SequenceNumber: sequence, ApproximateArrivalTimestamp: events.SecondsEpochTime{Time: sent}}
		_, err = w.Kinesis(handler[events.KinesisEventRecord](d))(ctx, events.KinesisEvent{Records: []events.KinesisEventRecord{r}})
	}
	return err
}

// handler returns a handler that takes the delivery's action, and notes its answer.
func handler[Event any](d *delivery) func(context.Context, *worker.Job, Event) error {
	return func(ctx context.Context, job *worker.Job, _ Event) error {
		res, err := d.act(ctx, job)
		d.answer = string(res.Outcome)
		if refusal, ok := errors.AsType[*guard.Refusal](err); ok {
			d.answer = string(refusal.Reason)
		}
		return err
	}
}

func (d *delivery) act(ctx context.Context, job *worker.Job) (guard.Result, error) {
	body := fmt.Sprintf("event %d.", d.number)
	var opts guard.PutOptions
	switch d.action {
	case "delete":
		return job.Delete(ctx, d.key, nil)
	case "same":
		body = "same bytes"
	case "crash":
		logLevel.Set(slog.LevelDebug)
	case "kms":
		opts.SSE = "aws:kms"
	}
	return job.Put(ctx, d.key, guard.Bytes([]byte(body)), &opts)
}

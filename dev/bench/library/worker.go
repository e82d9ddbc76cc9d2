package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
)

var workerCalls = map[string]func(){
	"worker-cold": func() { counted(func() { do(newWorker(), outputPrefix, put) }) },
	"job-put":     inJob(put),
	"job-put-stream": inJob(func(job *s3fence.Job, prefix string) {
		must(job.PutStream(ctx, prefix+"0", bytes.NewReader(content), nil))
	}),
	"job-puts": inJob(func(job *s3fence.Job, prefix string) {
		var all sync.WaitGroup
		for range n {
			all.Go(func() { put(job, prefix) })
		}
		all.Wait()
	}),
	"job-delete": func() {
		do(newWorker(), outputPrefix, func(job *s3fence.Job, prefix string) { must(job.Put(ctx, prefix+"0", body, nil)) })
		inJob(func(job *s3fence.Job, prefix string) { must(job.Delete(ctx, prefix+"0", nil)) })()
	},
	"job-update": inJob(func(job *s3fence.Job, prefix string) {
		must(job.Update(ctx, prefix+"0", func([]byte) ([]byte, error) { return content, nil }, nil))
	}),
	"job-fresh":   inJob(func(job *s3fence.Job, prefix string) { put(must(job.Fresh(ctx)), prefix) }),
	"job-publish": inJob(func(job *s3fence.Job, prefix string) { must(job.Publish(ctx, prefix+"set", treeFiles(), nil)) }),

	"begin": warmWorker(func(w *s3fence.Worker, prefix string) { put(must(w.Begin(ctx, rand.Text())), prefix) }),
	"s3-changes": warmWorker(func(w *s3fence.Worker, prefix string) {
		must(w.S3Changes("s3://"+bucket+"/in/", func(_ context.Context, job *s3fence.Job, _, _ string) error {
			put(job, prefix)
			return nil
		})(ctx, batch[json.RawMessage](notification)))
	}),
	"s3": warmWorker(func(w *s3fence.Worker, prefix string) {
		check(w.S3(putting[events.S3EventRecord](prefix))(ctx, batch[events.S3Event](notification)))
	}),
	"s3-via-sqs": warmWorker(func(w *s3fence.Worker, prefix string) {
		must(w.S3ViaSQS(putting[events.S3EventRecord](prefix))(ctx, batch[events.SQSEvent](message)))
	}),
	"sqs": warmWorker(func(w *s3fence.Worker, prefix string) {
		must(w.SQS(putting[events.SQSMessage](prefix))(ctx, batch[events.SQSEvent](message)))
	}),
	"kinesis": warmWorker(func(w *s3fence.Worker, prefix string) {
		must(w.Kinesis(putting[events.KinesisEventRecord](prefix))(ctx, batch[events.KinesisEvent](kinesisRecord)))
	}),
	"dynamodb": warmWorker(func(w *s3fence.Worker, prefix string) {
		must(w.DynamoDB(putting[events.DynamoDBEventRecord](prefix))(ctx, batch[events.DynamoDBEvent](streamRecord)))
	}),
	"kafka": warmWorker(func(w *s3fence.Worker, prefix string) {
		records := batch[struct{ Records []events.KafkaRecord }](kafkaRecord).Records
		event := events.KafkaEvent{EventSourceARN: "cluster", Records: map[string][]events.KafkaRecord{"orders-0": records}}
		check(w.Kafka(putting[events.KafkaRecord](prefix))(ctx, event))
	}),
	"eventbridge": warmWorker(func(w *s3fence.Worker, prefix string) {
		event := events.EventBridgeEvent{ID: rand.Text(), Source: "orders", DetailType: "Order", Time: time.Now()}
		check(w.EventBridge(putting[events.EventBridgeEvent](prefix))(ctx, event))
	}),
}

func newWorker() *s3fence.Worker { return must(s3fence.NewWorker(client, shared, nil)) }

// warmAndCounted makes a call twice, with different prefixes, and counts the second one.
func warmAndCounted(call func(prefix string)) {
	call("out/warm/")
	counted(func() { call(outputPrefix) })
}

func warmWorker(call func(w *s3fence.Worker, prefix string)) func() {
	return func() {
		w := newWorker()
		warmAndCounted(func(prefix string) { call(w, prefix) })
	}
}

// inJob counts Worker.Do with some work, in a warm process.
func inJob(work func(job *s3fence.Job, prefix string)) func() {
	return warmWorker(func(w *s3fence.Worker, prefix string) { do(w, prefix, work) })
}

func do(w *s3fence.Worker, prefix string, work func(job *s3fence.Job, prefix string)) {
	check(w.Do(ctx, func(_ context.Context, job *s3fence.Job) error {
		work(job, prefix)
		return nil
	}))
}

// put writes a new key.
func put(job *s3fence.Job, prefix string) { must(job.Put(ctx, prefix+rand.Text(), body, nil)) }

// putting returns a handler that writes a new key for each record.
func putting[R any](prefix string) func(context.Context, *s3fence.Job, R) error {
	return func(_ context.Context, job *s3fence.Job, _ R) error {
		put(job, prefix)
		return nil
	}
}

// lastRecord makes each record's id and position new.
var lastRecord = 1000

// batch returns an event with $N records.
func batch[E any](record func(id int) string) (event E) {
	var records []string
	for range n {
		lastRecord++
		records = append(records, record(lastRecord))
	}
	check(json.Unmarshal([]byte(`{"Records": [`+strings.Join(records, ",")+`]}`), &event))
	return event
}

func notification(id int) string {
	return fmt.Sprintf(`{"eventSource": "aws:s3", "eventName": "ObjectCreated:Put", "eventTime": %q,
		"s3": {"bucket": {"name": %q}, "object": {"key": "in/%[3]d", "eTag": "etag", "sequencer": "%016[3]X"}}}`, time.Now().Format(time.RFC3339), bucket, id)
}

func message(id int) string {
	return fmt.Sprintf(`{"eventSource": "aws:sqs", "eventSourceARN": "queue", "messageId": "%d", "body": %q}`, id, `{"Records": [`+notification(id)+`]}`)
}

func kinesisRecord(id int) string {
	return fmt.Sprintf(`{"eventSource": "aws:kinesis", "eventSourceARN": "stream", "eventID": "shardId-000000000000:%d",
		"kinesis": {"partitionKey": "%[1]d", "sequenceNumber": "%[1]d", "approximateArrivalTimestamp": %d}}`, id, time.Now().Unix())
}

func streamRecord(id int) string {
	return fmt.Sprintf(`{"eventSource": "aws:dynamodb", "eventSourceARN": "stream", "eventID": "%d",
		"dynamodb": {"Keys": {"id": {"S": "%[1]d"}}, "SequenceNumber": "%[1]d", "ApproximateCreationDateTime": %d}}`, id, time.Now().Unix())
}

func kafkaRecord(id int) string {
	return fmt.Sprintf(`{"topic": "orders", "partition": 0, "offset": %d, "timestamp": %d}`, id, time.Now().UnixMilli())
}

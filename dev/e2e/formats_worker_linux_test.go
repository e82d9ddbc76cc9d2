package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/worker"
)

// consume N gives a worker in the scope "events" record N of a Kinesis stream and of a DynamoDB stream. The first is put to the
// key "kinesis", and the second deletes the key "dynamodb". It prints the two outcomes.
func (at sampleServers) consume(ts *testscript.TestScript, _ bool, args []string) {
	store, counters, done := at.open(ts)
	defer done()
	if inBucket, ok := counters.(*issuer.S3); ok {
		counters = unrecorded{inBucket}
	}
	n, err := strconv.ParseInt(args[0], 10, 64)
	ts.Check(err)
	created := events.SecondsEpochTime{Time: time.Unix(1_780_000_000+n, 0)}
	w := worker.New(front.Guard(vouched.Guard(store, nil)), counters, "events", nil)
	report := func(res guard.Result, err error) error {
		fmt.Fprintln(ts.Stdout(), res.Key, res.Outcome, err)
		return err
	}

	_, err = w.Kinesis(func(ctx context.Context, j *worker.Job, _ events.KinesisEventRecord) error {
		return report(j.Put(ctx, "kinesis", engine.Bytes([]byte(args[0])), &guard.PutOptions{SSE: "aws:kms"}))
	})(at.t.Context(), events.KinesisEvent{Records: []events.KinesisEventRecord{{
		EventID: "shardId-000000000007:" + args[0], EventSourceArn: "arn:kinesis",
		Kinesis: events.KinesisRecord{PartitionKey: "key", SequenceNumber: args[0], ApproximateArrivalTimestamp: created},
	}}})
	ts.Check(err)

	item := map[string]events.DynamoDBAttributeValue{"id": events.NewStringAttribute("item"), "n": events.NewNumberAttribute("1")}
	_, err = w.DynamoDB(func(ctx context.Context, j *worker.Job, _ events.DynamoDBEventRecord) error {
		return report(j.Delete(ctx, "dynamodb", nil))
	})(at.t.Context(), events.DynamoDBEvent{Records: []events.DynamoDBEventRecord{{
		EventID: args[0], EventSourceArn: "arn:dynamodb",
		Change: events.DynamoDBStreamRecord{Keys: item, SequenceNumber: args[0], ApproximateCreationDateTime: created},
	}}})
	ts.Check(err)
}

// unrecorded gives each delivery a new token, because a counter in a bucket records no events.
type unrecorded struct{ *issuer.S3 }

func (u unrecorded) IssueFor(ctx context.Context, scope, _ string) (engine.Token, error) {
	return u.Issue(ctx, scope)
}

// deliver FILE [URL] runs testdata/consumer, in the shared scope at URL or else in the sample's named scope. Each
// line of FILE is a delivery, " => " and the response that it must get.
func (at sampleServers) deliver(ts *testscript.TestScript, _ bool, args []string) {
	env := []string{"S3FENCE_LOCAL=" + ts.MkAbs("store")}
	if at.s3 != nil {
		env = serverVariables(at.s3, at.dynamo)
	}
	scope := at.name
	if len(args) > 1 {
		scope = args[1]
	}
	c := startConsumer(at.t, at.source, scope, env)
	defer c.stop()
	for line := range strings.Lines(ts.ReadFile(args[0])) {
		delivery, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if got := c.send(delivery); got != want {
			ts.Fatalf("%s: got %q, want %q", delivery, got, want)
		}
	}
}

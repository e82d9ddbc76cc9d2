// Writer writes in the named scope "uploads". The tests build it from this source, and from that of 0.18.0. It takes the
// bucket as its argument, and the command's variables. Each line of its input is
//
//	SOURCE NUMBER put|delete|begin KEY
//
// The source "event" has a recorded token for each number, "record" is a stream, and "token" takes a new token. The
// action "begin" only takes the token. It prints the outcome, or "refused: " and the error.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

const scope = "uploads"

func main() {
	ctx := context.Background()
	g, iss := open(ctx, os.Args[1])
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var d delivery
		must(fmt.Sscan(lines.Text(), &d.source, &d.number, &d.action, &d.key))
		if err := d.deliver(ctx, g, iss); err != nil {
			fmt.Printf("refused: %q\n", err)
		} else {
			fmt.Println(d.outcome)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func open(ctx context.Context, bucket string) (*guard.Guard, guard.Issuer) {
	if dir := os.Getenv("S3FENCE_LOCAL"); dir != "" {
		embedded := must(localstack.Open(dir, nil))
		return guard.New(embedded.Store(bucket), nil), embedded
	}
	cfg := must(config.LoadDefaultConfig(ctx))
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true })
	var o guard.Options
	if root, prefix, ok := strings.Cut(strings.TrimPrefix(os.Getenv("S3FENCE_ROOT"), "s3://"), "/"); ok {
		o.RootStore, o.Root = s3store.New(client, root, nil), prefix
	}
	g := s3store.New(client, bucket, nil).Guard(&o)
	if table, ok := strings.CutPrefix(os.Getenv("S3FENCE_ISSUER"), "dynamodb://"); ok {
		return g, must(issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), table))
	}
	return g, issuer.NewS3(s3store.New(client, bucket, nil), "")
}

// A delivery is a line of the input.
type delivery struct {
	source, action, key string
	number              int64
	outcome             guard.Outcome
}

func (d *delivery) body() guard.Body { return guard.Bytes(fmt.Append(nil, d.source, " ", d.number)) }

func (d *delivery) deliver(ctx context.Context, g *guard.Guard, iss guard.Issuer) error {
	if d.source == "token" {
		token, err := g.Issue(ctx, iss, scope)
		if err != nil {
			return err
		}
		res, err := g.Put(ctx, token, d.key, d.body(), nil)
		d.outcome = res.Outcome
		return err
	}

	w := worker.New(g, iss.(guard.EventIssuer), scope, nil)
	if d.source == "event" {
		job, err := w.Begin(ctx, fmt.Sprint(d.number))
		if err != nil {
			return err
		}
		return d.act(ctx, job)
	}
	sequence := fmt.Sprint(1e18 + d.number)
	r := events.KinesisEventRecord{EventID: "shardId-000000000007:" + sequence, EventSourceArn: "arn:stream/" + d.key}
	r.Kinesis = events.KinesisRecord{PartitionKey: d.key, SequenceNumber: sequence}
	r.Kinesis.ApproximateArrivalTimestamp.Time = time.Unix(1_780_000_000+d.number, 0)
	_, err := w.Kinesis(func(ctx context.Context, job *worker.Job, _ events.KinesisEventRecord) error {
		return d.act(ctx, job)
	})(ctx, events.KinesisEvent{Records: []events.KinesisEventRecord{r}})
	return err
}

func (d *delivery) act(ctx context.Context, job *worker.Job) (err error) {
	res := guard.Result{Outcome: "begun"}
	switch d.action {
	case "put":
		res, err = job.Put(ctx, d.key, d.body(), nil)
	case "delete":
		res, err = job.Delete(ctx, d.key, nil)
	}
	d.outcome = res.Outcome
	return err
}

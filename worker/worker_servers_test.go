package worker_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

var eventsFlag = flag.Int("worker.events", 24, "how many events each worker gets in a bucket without KMS")

// An ordinaryWorker is a function that works on any bucket without the guard.
type ordinaryWorker struct {
	// output is what the n-th event writes. An empty body means that it deletes the key.
	output func(n int) (key, body string)
	// deliver sends the n-th event to handle, through the worker's handler for its source.
	deliver func(ctx context.Context, w *worker.Worker, n int, handle func(context.Context, *worker.Job) error) (failures int, err error)
}

var ordinaryWorkers = map[string]ordinaryWorker{
	"a snapshot, for each of a transaction's three rows": {
		output: func(n int) (string, string) { return "customers/7.json", fmt.Sprintf(`{"orders": %d}`, n/3) },
		deliver: func(ctx context.Context, w *worker.Worker, n int, handle func(context.Context, *worker.Job) error) (int, error) {
			row := events.DynamoDBEventRecord{EventID: fmt.Sprint(n), EventSourceArn: "arn:stream", Change: events.DynamoDBStreamRecord{
				SequenceNumber: fmt.Sprint(1000 + n),
				Keys:           map[string]events.DynamoDBAttributeValue{"row": events.NewNumberAttribute(fmt.Sprint(n % 3))},
			}}
			answer, err := w.DynamoDB(ignoring[events.DynamoDBEventRecord](handle))(ctx, events.DynamoDBEvent{Records: []events.DynamoDBEventRecord{row}})
			return len(answer.BatchItemFailures), err
		},
	},
	"OK or FAIL": {
		output: func(n int) (string, string) { return "status", []string{"OK", "OK", "OK", "FAIL", "OK"}[n%5] },
		deliver: func(ctx context.Context, w *worker.Worker, n int, handle func(context.Context, *worker.Job) error) (int, error) {
			return 0, w.EventBridge(ignoring[events.EventBridgeEvent](handle))(ctx, events.EventBridgeEvent{ID: fmt.Sprint(n)})
		},
	},
	"thumbnails: upload, upload, delete, upload": {
		output: func(n int) (string, string) { return "small/cat.jpg", []string{"cat", "cat", "", "cat"}[n%4] },
		deliver: func(ctx context.Context, w *worker.Worker, n int, handle func(context.Context, *worker.Job) error) (int, error) {
			change := events.S3EventRecord{S3: events.S3Entity{
				Bucket: events.S3Bucket{Name: "uploads"}, Object: events.S3Object{Key: "cat.jpg", Sequencer: fmt.Sprintf("%018X", n+1)},
			}}
			return 0, w.S3(ignoring[events.S3EventRecord](handle))(ctx, events.S3Event{Records: []events.S3EventRecord{change}})
		},
	},
	"the latest message": {
		output: func(n int) (string, string) { return "latest.txt", fmt.Sprint("message ", n) },
		deliver: func(ctx context.Context, w *worker.Worker, n int, handle func(context.Context, *worker.Job) error) (int, error) {
			answer, err := w.SQS(ignoring[events.SQSMessage](handle))(ctx, events.SQSEvent{Records: []events.SQSMessage{{MessageId: fmt.Sprint(n)}}})
			return len(answer.BatchItemFailures), err
		},
	},
}

// ignoring returns a handler that does not look at its event.
func ignoring[E any](handle func(context.Context, *worker.Job) error) func(context.Context, *worker.Job, E) error {
	return func(ctx context.Context, job *worker.Job, _ E) error { return handle(ctx, job) }
}

var stampLine = regexp.MustCompile("\n# [0-9a-f]{32}$")

// contents returns the objects of a bucket as a reader without s3fence sees them, but without stamps,
// tombstones and s3fence's own objects.
func contents(t *testing.T, client *s3.Client, bucket string) map[string]string {
	t.Helper()
	list, err := client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket})
	check(t, err)
	all := make(map[string]string)
	for _, listed := range list.Contents {
		obj, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: listed.Key})
		check(t, err)
		body, err := io.ReadAll(obj.Body)
		check(t, err)
		check(t, obj.Body.Close())
		if !guard.IsOwn(*listed.Key) && !bytes.HasPrefix(body, []byte(`{"s3fence_tombstone"`)) {
			all[*listed.Key] = stampLine.ReplaceAllString(string(body), "")
		}
	}
	return all
}

// eventRequests counts the requests that a proxy has seen, except those for the scope fence, which
// all events of a second share.
func eventRequests(p *faultproxy.Proxy) (n int) {
	for _, r := range p.Requests() {
		if !guard.IsOwn(r.Key) {
			n++
		}
	}
	return n
}

// Each worker runs with stamps in a bucket without KMS, beside a plain one in another. Two processes take
// turns. No event fails or takes more than four requests, and the two buckets have the same contents.
func TestServersWithoutKMS(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	for name, ordinary := range ordinaryWorkers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			minio := serverstest.SharedMinIONoKMS(t)
			client := serverstest.S3Client(minio)
			guarded, plain, table := serverstest.Name(t), serverstest.Name(t), serverstest.Name(t)
			for _, bucket := range []string{guarded, plain} {
				_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
				check(t, err)
			}
			objects, objectsProxy := counted(t, minio)
			counters, countersProxy := counted(t, serverstest.SharedDynalite(t))
			iss, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(counters), table)
			check(t, err)
			_, _, err = iss.CreateScope(t.Context(), "scope")
			check(t, err)
			profile := func(context.Context) (guard.Profile, error) {
				return guard.Profile{Pass: true, TimeLimited: true}, nil
			}
			var warnings bytes.Buffer
			log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
			var processes [2]*worker.Worker
			for i := range processes {
				g := guard.New(s3store.New(serverstest.S3Client(objects), guarded, nil), &guard.Options{Profile: profile, Logger: log})
				processes[i] = worker.New(g, iss, "scope", &worker.Options{Logger: log})
			}
			before := eventRequests(countersProxy)

			for n := range *eventsFlag {
				key, body := ordinary.output(n)
				var res guard.Result
				failures, err := ordinary.deliver(t.Context(), processes[n%2], n, func(ctx context.Context, job *worker.Job) (err error) {
					if body == "" {
						res, err = job.Delete(ctx, key, nil)
					} else {
						res, err = job.Put(ctx, key, guard.Bytes([]byte(body+"\n# "+job.Stamp())), nil)
					}
					return err
				})
				if failures > 0 || err != nil || res.Requests != 2 || warnings.Len() > 0 {
					t.Fatalf("event %d: %d failures, %v, %+v\n%s", n, failures, err, res, &warnings)
				}
				if body == "" {
					_, err = client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &plain, Key: &key})
				} else {
					_, err = client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &plain, Key: &key, Body: strings.NewReader(body)})
				}
				check(t, err)
				if n >= 12 && n%50 != 0 && n != *eventsFlag-1 {
					continue
				}
				if got, want := contents(t, client, guarded), contents(t, client, plain); !maps.Equal(got, want) {
					t.Fatalf("after event %d the bucket has %q, and the plain one %q", n, got, want)
				}
			}

			var ofTable int
			for _, r := range countersProxy.Requests()[before:] {
				if r.Op != "DescribeTable" { // once a minute, for all events
					ofTable++
				}
			}
			ofBucket := eventRequests(objectsProxy)
			t.Logf("%d events took %d requests to the bucket and %d to the table", *eventsFlag, ofBucket, ofTable)
			if ofBucket+ofTable > 4**eventsFlag {
				t.Error("that is more than four for each")
			}
		})
	}
}

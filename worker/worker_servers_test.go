package worker_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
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

// contents returns the objects of a bucket as a reader without s3fence sees them, but without s3fence's own.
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
		if !engine.IsOwn(*listed.Key) {
			all[*listed.Key] = string(body)
		}
	}
	return all
}

// eventRequests counts the requests that a proxy has seen, except those for the scope fence, which
// all events of a second share.
func eventRequests(p *faultproxy.Proxy) (n int) {
	for _, r := range p.Requests() {
		if !engine.IsOwn(r.Key) {
			n++
		}
	}
	return n
}

// Each worker runs in a bucket without KMS, beside a plain one in another. Two processes take
// turns. No event fails or takes more than seven requests, and the two buckets have the same contents.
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
			createScope(t, front.Unseal(s3store.New(client, guarded, nil)), iss, "scope", "s3://"+guarded+"/")
			profile := func(context.Context) (engine.Profile, error) {
				return engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true}, nil
			}
			var warnings bytes.Buffer
			log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
			var processes [2]*worker.Worker
			for i := range processes {
				g := engine.New(front.Unseal(s3store.New(serverstest.S3Client(objects), guarded, nil)), &engine.Options{Profile: profile, Logger: log})
				processes[i] = newWorker(g, iss, "scope", &worker.Options{Logger: log})
			}
			before := eventRequests(countersProxy)

			for n := range *eventsFlag {
				key, body := ordinary.output(n)
				var res guard.Result
				failures, err := ordinary.deliver(t.Context(), processes[n%2], n, func(ctx context.Context, job *worker.Job) (err error) {
					if body == "" {
						res, err = job.Delete(ctx, key, nil)
					} else {
						res, err = job.Put(ctx, key, engine.Bytes([]byte(body)), nil)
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
			if ofBucket+ofTable > 7**eventsFlag {
				t.Error("that is more than seven for each")
			}
		})
	}
}

// counted returns s as it is reached through a counting proxy.
func counted(t *testing.T, s *servers.Server) (*servers.Server, *faultproxy.Proxy) {
	t.Helper()
	p, err := faultproxy.New(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return serverstest.At(s, p.URL()), p
}

// Case 23 on MinIO and dynalite, with the worker's requests: only the issuer's one-time check
// before the first event, and then the cost of each event.
func TestServers(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	objects, objectsProxy := counted(t, serverstest.SharedMinIO(t))
	counters, countersProxy := counted(t, serverstest.SharedDynalite(t))
	bucket := serverstest.Name(t)
	if _, err := serverstest.S3Client(objects).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	table := serverstest.Name(t)
	made, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(counters), table)
	if err != nil {
		t.Fatal(err)
	}
	createScope(t, front.Unseal(s3store.New(serverstest.S3Client(objects), bucket, nil)), made, "scope", "s3://"+bucket+"/")
	requests := func(p *faultproxy.Proxy) (ops []string) {
		for _, r := range p.Requests() {
			op := r.Op
			if op == "" {
				op = r.Method
			}
			if strings.Contains(r.Key, ".s3fence/") {
				op += " of the scope fence"
			}
			ops = append(ops, op)
		}
		return ops
	}
	seen := [2]int{len(requests(objectsProxy)), len(requests(countersProxy))}
	// fresh returns the requests since its last call.
	fresh := func() (ofObjects, ofCounters []string) {
		o, c := requests(objectsProxy), requests(countersProxy)
		ofObjects, ofCounters = o[seen[0]:], c[seen[1]:]
		seen = [2]int{len(o), len(c)}
		return ofObjects, ofCounters
	}

	var g *engine.Guard
	start := func() (func(context.Context, events.SQSEvent) (events.SQSEventResponse, error), func() []engine.Outcome) {
		iss, err := issuer.OpenDynamoDB(t.Context(), serverstest.DynamoDBClient(counters), table)
		if err != nil {
			t.Fatal(err)
		}
		g = vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(objects), bucket, nil)), nil)
		var mu sync.Mutex
		var outcomes []engine.Outcome
		h := newWorker(g, iss, "scope", quiet).SQS(func(ctx context.Context, j *worker.Job, m events.SQSMessage) error {
			res, err := j.Put(ctx, "key", engine.Bytes([]byte(m.Body)), &guard.PutOptions{SSE: "aws:kms"})
			mu.Lock()
			defer mu.Unlock()
			outcomes = append(outcomes, res.Outcome)
			return err
		})
		return h, func() []engine.Outcome {
			mu.Lock()
			defer mu.Unlock()
			o := outcomes
			outcomes = nil
			slices.Sort(o)
			return o
		}
	}
	deliver := func(h func(context.Context, events.SQSEvent) (events.SQSEventResponse, error), id, output string) {
		t.Helper()
		resp, err := h(t.Context(), events.SQSEvent{Records: []events.SQSMessage{{MessageId: id, Body: output}}})
		if err != nil || len(resp.BatchItemFailures) > 0 {
			t.Errorf("message %s: reported %v, %v", id, resp.BatchItemFailures, err)
		}
	}

	h, outcomes := start()
	if o, c := fresh(); len(o) > 0 || !slices.Equal(c, []string{"DescribeTable"}) {
		t.Errorf("before the first event: %q and %q", o, c)
	}
	begun := time.Now()
	deliver(h, "first", "first")
	mostReads := 1 + int(time.Since(begun)/time.Second) // the fence is cached for only a second
	o, c := fresh()
	ofKey := slices.DeleteFunc(slices.Clone(o), func(op string) bool { return strings.HasSuffix(op, " of the scope fence") })
	if reads := len(o) - len(ofKey); reads < 1 || reads > mostReads || !slices.Equal(ofKey, []string{"HEAD", "PUT"}) ||
		!slices.Equal(c, []string{"UpdateItem", "UpdateItem", "GetItem", "UpdateItem", "UpdateItem"}) {
		t.Errorf("the first event: %q and %q", o, c)
	}
	outcomes()

	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() { deliver(h, "A", "of A") })
	}
	wg.Wait()
	if got := outcomes(); !slices.Equal(got, []engine.Outcome{engine.AlreadyApplied, engine.AlreadyApplied, engine.Replaced}) {
		t.Errorf("A at once: %q", got)
	}
	for _, step := range []struct {
		id, output string
		outcome    engine.Outcome
		want       string
	}{
		{"A", "", worker.Kept, "of A"},
		{"A", "xx A", worker.Kept, "of A"}, // of the same size
		{"B", "of B", engine.Replaced, "of B"},
		{"A", "of A", worker.Superseded, "of B"},
	} {
		// A process that has seen none of it, as after a cold start.
		h, outcomes := start()
		deliver(h, step.id, step.output)
		if got := outcomes(); !slices.Equal(got, []engine.Outcome{step.outcome}) {
			t.Errorf("message %s with %q: %q, want %q", step.id, step.output, got, step.outcome)
		}
		if got := read(t, g, "key"); got != step.want {
			t.Errorf("after message %s with %q the object holds %q, want %q", step.id, step.output, got, step.want)
		}
	}
}

// A plain delete leaves the marker that a lifecycle rule would. The next event writes the key again.
func TestServersExpiredOutput(t *testing.T) {
	t.Parallel()
	b := newVersionedBucket(t)
	warm := b.process()
	for key, write := range contentWrites {
		for n, body := range []string{"same", "same", strings.Repeat("same", 7<<18), strings.Repeat("same", 7<<18)} {
			res, err := write(t.Context(), begin(t, warm, fmt.Sprint(key, n)), key, body, nil)
			if err != nil || res.Outcome != engine.Created || read(t, ordinaryGuard(b.Store), key) != body {
				t.Errorf("%s %d: %q, %v", key, n, res.Outcome, err)
			}
			check(t, b.Delete(t.Context(), key))
		}
	}
	put(t, begin(t, warm, "newer"), "Put", "text", &guard.PutOptions{CreateOnly: true}, engine.Created)
}

func TestServersExpiredOutputIsUpdated(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newVersionedBucket(t)
	update := func() error {
		_, err := begin(t, b.process(), "event").Update(ctx, "key", func(old []byte) ([]byte, error) {
			if old != nil {
				t.Errorf("the deleted bytes are back: %q", old)
			}
			return []byte("text"), nil
		}, nil)
		return err
	}
	for range 2 {
		check(t, update())
		check(t, b.Delete(ctx, "key"))
	}

	// The counter is behind a number that only the key's item has.
	g := ordinaryGuard(b.Store)
	last, err := g.Issue(ctx, b.issuer, "scope")
	check(t, err)
	ahead, err := engine.NewToken(last.Issuer(), "scope", last.Number()+20)
	check(t, err)
	_, err = g.Delete(ctx, ahead, "key", &engine.DeleteOptions{Absent: true})
	check(t, err)
	if err := update(); !errors.Is(err, engine.ErrIssuerRefuses) {
		t.Errorf("with a restored counter: %v", err)
	}
}

func TestServersExpiredManifest(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newVersionedBucket(t)
	_, err := begin(t, b.process(), "A").Publish(ctx, "set", oneFile("A"), nil)
	check(t, err)
	check(t, b.Delete(ctx, publish.ManifestKey("set")))
	job := begin(t, b.process(), "B")
	unreadable := []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) { return engine.Body{}, nil, errHandler }}}
	_, err = job.Publish(ctx, "set", unreadable, nil)
	failsWith(t, err, errHandler, "")
	// The retry is delivered twice, and one delivery overtakes the other.
	slow := newWorker(ordinaryGuard(&delayed{b.Store, func() {
		if set, err := begin(t, b.process(), "B").Publish(ctx, "set", oneFile("B"), nil); err != nil || set.Outcome != engine.Created {
			t.Errorf("the retry: %q, %v", set.Outcome, err)
		}
	}}), b.issuer, "scope", quiet)
	if set, err := begin(t, slow, "B").Publish(ctx, "set", oneFile("late"), nil); err != nil || set.Outcome != worker.Kept {
		t.Errorf("the slower delivery: %q, %v", set.Outcome, err)
	}
	g := ordinaryGuard(b.Store)
	set, err := publish.New(front.Guard(g)).Resolve(ctx, "set", nil)
	check(t, err)
	if got := read(t, g, set.Files[0].Key("set")); got != "B" {
		t.Errorf("the dataset holds %q", got)
	}
}

// ETags repeat from then on, so a paused write must keep its object's content from coming back.
func TestServersDefaultEncryptionEnds(t *testing.T) {
	t.Parallel()
	serverstest.Require(t, "minio", "dynalite")
	for _, sdk := range []string{"aws", "minio"} {
		t.Run(sdk, func(t *testing.T) {
			t.Parallel()
			bucket, stores := onMinIO(t)
			iss, _, _ := onDynalite(t, stores[sdk])
			g := vouched.Guard(stores[sdk], nil)
			warm := newWorker(g, iss, "scope", quiet)
			put(t, begin(t, warm, "1"), "key", "", nil, engine.Created)
			put(t, begin(t, warm, "2"), "key", "ok", nil, engine.Replaced)
			check(t, serverstest.MinIOClient(t, serverstest.SharedMinIO(t)).RemoveBucketEncryption(t.Context(), bucket))
			put(t, begin(t, warm, "3"), "key", "ok", nil, engine.Replaced)
			slow := newWorker(vouched.Guard(&delayed{stores[sdk], func() {
				_, err := begin(t, warm, "5").Put(t.Context(), "key", engine.Bytes([]byte("ok")), nil)
				failsWith(t, err, engine.ErrLeaseHeld, "retry from")
			}}, nil), iss, "scope", quiet)
			put(t, begin(t, slow, "4"), "key", "late", &guard.PutOptions{SSE: "aws:kms"}, engine.Replaced)
			put(t, begin(t, warm, "5"), "key", "ok", nil, engine.Replaced)
			if got := read(t, g, "key"); got != "ok" {
				t.Errorf("it holds %q", got)
			}
		})
	}
}

// backUp returns a function that replaces the table with one of the same name and its present items.
func backUp(t *testing.T, client *dynamodb.Client, table string) (restore func()) {
	backup, err := client.Scan(t.Context(), &dynamodb.ScanInput{TableName: &table})
	check(t, err)
	return func() {
		_, err := client.DeleteTable(t.Context(), &dynamodb.DeleteTableInput{TableName: &table})
		check(t, err)
		serverstest.Until(t, "the table is gone", func() bool {
			_, err := client.DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: &table})
			return errors.As(err, new(*types.ResourceNotFoundException))
		})
		_, _, err = issuer.InitDynamoDB(t.Context(), client, table)
		check(t, err)
		for _, item := range backup.Items {
			_, err := client.PutItem(t.Context(), &dynamodb.PutItemInput{TableName: &table, Item: item})
			check(t, err)
		}
	}
}

// A process that was open before the restore reconciles the counter. Event B has a record that is
// above the counter, as in a backup that is not of one moment, and has written nothing yet.
func TestServersTableRestored(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	_, stores := onMinIO(t)
	operator, client, table := onDynalite(t, stores["aws"])
	start := func() *worker.Worker {
		iss, err := issuer.OpenDynamoDB(t.Context(), client, table)
		check(t, err)
		return newWorker(vouched.Guard(stores["aws"], nil), iss, "scope", quiet)
	}
	warm := start()
	put(t, begin(t, warm, "A"), "key", "of A", nil, engine.Created)
	begin(t, warm, "B")
	_, err := client.UpdateItem(t.Context(), &dynamodb.UpdateItemInput{
		TableName: &table, UpdateExpression: aws.String("SET #n = :one"), ExpressionAttributeNames: map[string]string{"#n": "number"},
		Key:                       map[string]types.AttributeValue{"scope": &types.AttributeValueMemberS{Value: "scope"}, "item": &types.AttributeValueMemberS{Value: "counter"}},
		ExpressionAttributeValues: map[string]types.AttributeValue{":one": &types.AttributeValueMemberN{Value: "1"}},
	})
	check(t, err)
	backUp(t, client, table)()
	if _, err := start().Begin(t.Context(), "C"); !errors.Is(err, engine.ErrIssuerRefuses) {
		t.Fatalf("before the repair: %v", err)
	}
	if r, err := operator.Reconcile(t.Context(), "scope", issuer.ReconcileOptions{AtLeast: 1}); err != nil || !r.Moved || r.After.Number != 2 {
		t.Fatalf("%+v, %v", r, err)
	}
	put(t, begin(t, warm, "C"), "key", "of C", nil, engine.Replaced)
	put(t, begin(t, start(), "B"), "key", "of B", nil, worker.Superseded)
}

// A process that was idle since the backup knows no higher number than the restored counter's.
func TestServersIdleDuringARestore(t *testing.T) {
	serverstest.Require(t, "dynalite")
	_, g, _ := open(t)
	_, outside, table := onDynalite(t, g.Store())
	synctest.Test(t, func(t *testing.T) {
		client := dynamodb.New(outside.Options(), func(o *dynamodb.Options) {
			o.HTTPClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // an open connection stops the clock
		})
		issue := func() *issuer.DynamoDB {
			iss, err := issuer.OpenDynamoDB(t.Context(), client, table)
			check(t, err)
			_, err = iss.Issue(t.Context(), "scope")
			check(t, err)
			return iss
		}
		idle := issue()
		restore := backUp(t, client, table)
		issue()
		restore()
		time.Sleep(time.Minute + time.Second)
		if tok, err := idle.IssueFor(t.Context(), "scope", "new"); !errors.Is(err, engine.ErrIssuerRefuses) {
			t.Errorf("it issued %d again: %v", tok.Number(), err)
		}
	})
}

// asWriter may neither Query nor Scan, like a role with the writer's policy.
type asWriter struct{ *dynamodb.Client }

var errDenied = &smithy.GenericAPIError{Code: "AccessDeniedException"}

func (asWriter) Query(context.Context, *dynamodb.QueryInput, ...func(*dynamodb.Options)) (*dynamodb.QueryOutput, error) {
	return nil, errDenied
}

func (asWriter) Scan(context.Context, *dynamodb.ScanInput, ...func(*dynamodb.Options)) (*dynamodb.ScanOutput, error) {
	return nil, errDenied
}

// The status of a scope needs no events' records.
func TestServersStatusAsAWriter(t *testing.T) {
	serverstest.Require(t, "dynalite")
	_, g, _ := open(t)
	_, client, table := onDynalite(t, g.Store())
	iss, err := issuer.OpenDynamoDB(t.Context(), asWriter{client}, table)
	check(t, err)
	guardOf := func(context.Context, string, string) (*engine.Guard, error) { return g, nil }
	for st, err := range (scope.Admin{Issuer: iss, Guard: guardOf}).Status(t.Context(), scope.StatusOptions{Scope: "scope"}) {
		if err != nil || st.Counter == nil || len(st.Problems) > 0 {
			t.Errorf("%v, %v", st.Problems, err)
		}
	}
}

// With checksums only where they are required, nothing but the bytes tells two outputs apart.
func TestServersOtherOutputWithoutChecksums(t *testing.T) {
	serverstest.Require(t, "minio")
	bucket, _ := onMinIO(t)
	_, _, l := open(t)
	client := s3.New(serverstest.S3Client(serverstest.SharedMinIO(t)).Options(), func(o *s3.Options) {
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
	})
	w := newWorker(vouched.Guard(front.Unseal(s3store.New(client, bucket, nil)), nil), l, "scope", quiet)
	put(t, begin(t, w, "A"), "key", "good", nil, engine.Created)
	put(t, begin(t, w, "A"), "key", "bad!", nil, worker.Kept)
	put(t, begin(t, w, "A"), "key", "good", nil, engine.AlreadyApplied)
}

func TestServersDefaultContentType(t *testing.T) {
	b := newVersionedBucket(t)
	w := b.process()
	for _, size := range []int{1, 9 << 20} {
		_, err := begin(t, w, fmt.Sprint(size)).Put(t.Context(), "out", engine.Bytes(make([]byte, size)), nil)
		check(t, err)
		obj, err := b.Head(t.Context(), "out", engine.HeadOptions{})
		if inParts := strings.Contains(obj.ETag, "-"); err != nil || obj.ContentType != "application/octet-stream" || inParts != (size > 1) {
			t.Errorf("%d bytes are stored as %q with the ETag %s: %v", size, obj.ContentType, obj.ETag, err)
		}
	}
}

package worker_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// A record of a stream. Its name is also its output.
type record struct {
	name, stream, key       string
	shard, sequence, second int64
}

// numbered returns records of one shard and key, whose sequence numbers differ in length.
func numbered(ns ...int64) (records []record) {
	for _, n := range ns {
		records = append(records, record{name: fmt.Sprint(n), key: "item", sequence: 40 * n, second: n})
	}
	return records
}

func (r record) time() time.Time { return time.Unix(1_780_000_000+r.second, 0) }

type recordHandler func(ctx context.Context, j *worker.Job, name string) error

// A source delivers one record, and reports whether it was acknowledged.
type source func(context.Context, *worker.Worker, record, recordHandler) bool

func viaKinesis(ctx context.Context, w *worker.Worker, r record, h recordHandler) bool {
	return batchViaKinesis(ctx, w, []record{r}, h)
}

func batchViaKinesis(ctx context.Context, w *worker.Worker, batch []record, h recordHandler) bool {
	var e events.KinesisEvent
	for _, r := range batch {
		sequence := "495903382714902566085596925383615710959215759891365888" + strconv.FormatInt(r.sequence, 10)
		e.Records = append(e.Records, events.KinesisEventRecord{
			EventID: fmt.Sprintf("shardId-%012d:%s", r.shard, sequence), EventSourceArn: "arn:stream" + r.stream,
			Kinesis: events.KinesisRecord{
				Data: []byte(r.name), PartitionKey: r.key, SequenceNumber: sequence, ApproximateArrivalTimestamp: events.SecondsEpochTime{Time: r.time()},
			},
		})
	}
	resp, err := w.Kinesis(func(ctx context.Context, j *worker.Job, r events.KinesisEventRecord) error {
		return h(ctx, j, string(r.Kinesis.Data))
	})(ctx, e)
	return err == nil && len(resp.BatchItemFailures) == 0
}

func viaDynamoDB(ctx context.Context, w *worker.Worker, r record, h recordHandler) bool {
	resp, err := w.DynamoDB(func(ctx context.Context, j *worker.Job, _ events.DynamoDBEventRecord) error {
		return h(ctx, j, r.name)
	})(ctx, events.DynamoDBEvent{Records: []events.DynamoDBEventRecord{{
		EventID: r.name, EventSourceArn: "arn:stream" + r.stream,
		Change: events.DynamoDBStreamRecord{
			Keys:           map[string]events.DynamoDBAttributeValue{"id": events.NewStringAttribute(r.key), "sort": events.NewNumberAttribute("1")},
			SequenceNumber: strconv.FormatInt(r.sequence, 10), ApproximateCreationDateTime: events.SecondsEpochTime{Time: r.time()},
		},
	}}})
	return err == nil && len(resp.BatchItemFailures) == 0
}

func viaKafka(ctx context.Context, w *worker.Worker, r record, h recordHandler) bool {
	return w.Kafka(func(ctx context.Context, j *worker.Job, _ events.KafkaRecord) error {
		return h(ctx, j, r.name)
	})(ctx, events.KafkaEvent{EventSourceARN: "arn:cluster", Records: map[string][]events.KafkaRecord{"p": {{
		Topic: "topic" + r.stream, Partition: r.shard, Offset: r.sequence, Timestamp: events.MilliSecondsEpochTime{Time: r.time()},
	}}}}) == nil
}

// A consumer is a worker with one source.
type consumer struct {
	*testing.T
	g      *engine.Guard
	iss    engine.EventIssuer
	source source
	// era is part of each event's id, so that a new one has lost all event records.
	era      string
	replay   string
	outcomes []engine.Outcome // of the last call of deliver
}

// token takes a token without an event.
func (c *consumer) token() engine.Token {
	tok, err := c.g.Issue(c.Context(), c.iss, "scope")
	check(c.T, err)
	return tok
}

var sources = map[string]source{"kinesis": viaKinesis, "dynamodb": viaDynamoDB, "kafka": viaKafka}

// consumers runs test for the named sources, or else for all.
func consumers(t *testing.T, test func(*consumer), names ...string) {
	for name, source := range sources {
		if len(names) == 0 || slices.Contains(names, name) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				_, g, l := open(t)
				test(&consumer{T: t, g: g, iss: l, source: source})
			})
		}
	}
}

func (c *consumer) worker() *worker.Worker {
	inEra := hooked(c.iss, func(event string) (engine.Token, error) {
		if event == "" {
			return c.iss.Issue(c.Context(), "scope")
		}
		return c.iss.IssueFor(c.Context(), "scope", c.era+event)
	})
	return newWorker(c.g, inEra, "scope", &worker.Options{Logger: quiet.Logger, Replay: c.replay})
}

func (c *consumer) try(r record, h recordHandler) bool {
	return c.source(c.Context(), c.worker(), r, h)
}

// deliver checks that each record is acknowledged.
func (c *consumer) deliver(h recordHandler, records ...record) {
	c.Helper()
	c.outcomes = nil
	for _, r := range records {
		var last error
		if !c.try(r, func(ctx context.Context, j *worker.Job, name string) error {
			last = h(ctx, j, name)
			return last
		}) {
			c.Fatalf("record %s failed: %v", r.name, last)
		}
	}
}

func (c *consumer) note(res guard.Result, err error) error {
	if err == nil {
		c.outcomes = append(c.outcomes, res.Outcome)
	}
	return err
}

func (c *consumer) putAt(ctx context.Context, j *worker.Job, key, text string, sequence int64) error {
	return c.note(j.Put(ctx, key, engine.Bytes([]byte(text)), &guard.PutOptions{SSE: "aws:kms", Sequence: sequence}))
}

// put is a handler that writes the key "out".
func (c *consumer) put(ctx context.Context, j *worker.Job, name string) error {
	return c.putAt(ctx, j, "out", name, 0)
}

// putUnmarked writes "out" for the event of j, without a position.
func (c *consumer) putUnmarked(ctx context.Context, j *worker.Job, name string) error {
	return c.put(ctx, begin(c, c.worker(), j.Event()), name)
}

func (c *consumer) holds(key, want string, outcomes ...engine.Outcome) {
	c.Helper()
	if got := read(c.T, c.g, key); got != want || (outcomes != nil && !slices.Equal(c.outcomes, outcomes)) {
		c.Errorf("%s holds %q after %q; want %q after %q", key, got, c.outcomes, want, outcomes)
	}
}

const superseded = worker.Superseded

// The worker has handled records 3 and 4, and is then moved to the start of the shard.
func (c *consumer) rewind() {
	h := func(ctx context.Context, j *worker.Job, name string) error {
		return errors.Join(c.put(ctx, j, name), c.putAt(ctx, j, "of/"+name, name, 0))
	}
	c.deliver(h, numbered(3, 4)...)
	c.deliver(h, numbered(1, 2)...)
	c.holds("out", "4", superseded, engine.Created, superseded, engine.Created)
	c.deliver(h, numbered(3, 4, 5)...)
	c.holds("out", "5", superseded, engine.AlreadyApplied, engine.AlreadyApplied, engine.AlreadyApplied, engine.Replaced, engine.Created)
	c.holds("of/1", "1")
}

func (c *consumer) rewindDeletes() {
	h := func(ctx context.Context, j *worker.Job, name string) error {
		gone := "odd"
		kept := "even"
		if name == "2" || name == "4" {
			gone, kept = kept, gone
		}
		return errors.Join(c.note(j.Delete(ctx, gone, nil)), c.putAt(ctx, j, kept, name, 0))
	}
	c.deliver(h, numbered(3, 4, 1, 2, 3, 4, 1)...)
	c.holds("odd", "4")
	if info, err := c.g.Stat(c.Context(), "even"); !errors.Is(err, engine.ErrNotFound) {
		c.Errorf("the deleted key: %v, %v", info.Record, err)
	}
}

func (c *consumer) rewindUnmarked() {
	c.deliver(c.putUnmarked, numbered(3, 4)...)
	c.deliver(c.put, numbered(3, 4)...) // an ordinary redelivery
	c.holds("out", "4", superseded, engine.AlreadyApplied)
	c.deliver(c.put, numbered(1, 2, 3, 4)...)
	c.holds("out", "4", engine.Replaced, engine.Replaced, engine.Replaced, engine.Replaced)
	c.deliver(c.put, numbered(1, 2, 3, 4)...)
	c.holds("out", "4", superseded, superseded, superseded, worker.Kept)
	c.deliver(c.putUnmarked, numbered(4, 5)...)
	c.holds("out", "5", worker.Kept, engine.Replaced)
}

func oneFile(text string) []publish.File {
	return []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) { return engine.Bytes([]byte(text)), nil, nil }}}
}

// unpacked returns the user records of the aggregated record n.
func unpacked(n int64, names ...string) (batch []record) {
	for _, name := range names {
		r := numbered(n)[0]
		r.name = name
		batch = append(batch, r)
	}
	return batch
}

func (c *consumer) deliverBatch(h recordHandler, batch []record) {
	c.Helper()
	c.outcomes = nil
	if !batchViaKinesis(c.Context(), c.worker(), batch, h) {
		c.Fatalf("the batch failed after %q", c.outcomes)
	}
}

// failsWith checks an error's sentinel, and that its text has the cure.
func failsWith(t *testing.T, err, want error, cure string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), cure) {
		t.Errorf("got %v; want %v, with %q", err, want, cure)
	}
}

func putError(t *testing.T, j *worker.Job, key string, opts *guard.PutOptions) error {
	_, err := j.Put(t.Context(), key, engine.Bytes([]byte("refused")), opts)
	return err
}

var errHandler = errors.New("the handler failed")

// withoutKMS returns a worker over an embedded store that behaves like an ordinary bucket, and the
// worker's warnings.
func withoutKMS(t *testing.T) (*worker.Worker, *bytes.Buffer) {
	t.Helper()
	l, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	check(t, err)
	t.Cleanup(func() { check(t, l.Close()) })
	profile := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true}, nil
	}
	var warnings bytes.Buffer
	log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return newWorker(engine.New(front.Unseal(l.Store("bucket")), &engine.Options{Profile: profile}), l, "scope", &worker.Options{Logger: log}), &warnings
}

// appending returns a change that adds text. It writes "nil" for an old that is nil.
func appending(text string) func([]byte) ([]byte, error) {
	return func(old []byte) ([]byte, error) {
		if old == nil {
			old = []byte("nil")
		}
		return append(old, text...), nil
	}
}

func update(t *testing.T, j *worker.Job, key, text string, opts *guard.PutOptions) {
	t.Helper()
	_, err := j.Update(t.Context(), key, appending(text), opts)
	check(t, err)
}

var quiet = &worker.Options{Logger: slog.New(slog.DiscardHandler)}

// open returns a worker over the embedded store and issuer, and its guard.
func open(t testing.TB) (*worker.Worker, *engine.Guard, *localstack.Local) {
	t.Helper()
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	g := engine.New(front.Unseal(l.Store("bucket")), nil)
	return newWorker(g, l, "scope", quiet), g, l
}

func begin(t testing.TB, w *worker.Worker, event string) *worker.Job {
	t.Helper()
	j, err := w.Begin(t.Context(), event)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// put writes and checks the outcome.
func put(t testing.TB, j *worker.Job, key, body string, opts *guard.PutOptions, want engine.Outcome) {
	t.Helper()
	res, err := j.Put(t.Context(), key, engine.Bytes([]byte(body)), opts)
	if err != nil || res.Outcome != want {
		t.Errorf("event %s writes %q to %s: %q, %v; want %q", j.Event(), body, key, res.Outcome, err, want)
	}
}

func read(t testing.TB, g *engine.Guard, key string) string {
	t.Helper()
	_, r, err := g.Get(t.Context(), key, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A hookedIssuer has the counter and the key items of another issuer, but takes its tokens from a function. The event is
// empty for a token without one.
type hookedIssuer struct {
	engine.Issuer
	private.Value[engine.WorkerTable]
	issue func(event string) (engine.Token, error)
}

func hooked(iss engine.Issuer, issue func(event string) (engine.Token, error)) *hookedIssuer {
	h := &hookedIssuer{Issuer: iss, issue: issue}
	*private.Field(h) = private.Lookup[engine.WorkerTable](iss)
	return h
}

func (h *hookedIssuer) Issue(context.Context, string) (engine.Token, error) { return h.issue("") }

func (h *hookedIssuer) IssueFor(_ context.Context, _, event string) (engine.Token, error) {
	return h.issue(event)
}

// A versionedBucket is on MinIO without KMS, and has its counter in dynalite.
type versionedBucket struct {
	engine.Store
	issuer *issuer.DynamoDB
}

func newVersionedBucket(t *testing.T) versionedBucket {
	serverstest.Require(t, "minio", "dynalite")
	minio := serverstest.SharedMinIONoKMS(t)
	client := serverstest.S3Client(minio)
	name := serverstest.Name(t)
	_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name})
	check(t, err)
	serverstest.KeepVersions(t, minio, name)
	store := front.Unseal(s3store.New(client, name, nil))
	iss, _, _ := onDynalite(t, store)
	return versionedBucket{store, iss}
}

// process returns a worker that remembers nothing.
func (b versionedBucket) process() *worker.Worker {
	return newWorker(ordinaryGuard(b.Store), b.issuer, "scope", quiet)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// onMinIO returns a new bucket that encrypts with KMS by default, through both SDKs.
func onMinIO(t *testing.T) (bucket string, stores map[string]engine.Store) {
	s, bucket := serverstest.SharedMinIO(t), serverstest.Name(t)
	client := serverstest.S3Client(s)
	_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
	check(t, err)
	other := serverstest.MinIOClient(t, s)
	check(t, other.SetBucketEncryption(t.Context(), bucket, sse.NewConfigurationSSEKMS("s3fence-key")))
	return bucket, map[string]engine.Store{"aws": front.Unseal(s3store.New(client, bucket, nil)), "minio": front.Unseal(s3store.NewMinIO(other, bucket, nil))}
}

// onDynalite returns an issuer on a new table that has the counter of "scope", a shared scope that owns the store.
func onDynalite(t *testing.T, store engine.Store) (iss *issuer.DynamoDB, client *dynamodb.Client, table string) {
	client, table = serverstest.DynamoDBClient(serverstest.SharedDynalite(t)), serverstest.Name(t)
	iss, _, err := issuer.InitDynamoDB(t.Context(), client, table)
	check(t, err)
	createScope(t, store, iss, "scope", store.URL(""))
	return iss, client, table
}

func createScope(t *testing.T, store engine.Store, iss issuer.ExclusiveIssuer, name string, owns ...string) {
	t.Helper()
	_, err := issuer.InitShared(t.Context(), ordinaryGuard(store), iss, name, issuer.SharedOptions{Owns: owns})
	check(t, err)
}

// putPlain creates an object without s3fence.
func putPlain(t *testing.T, store engine.Store, key, text string, metadata map[string]string) {
	t.Helper()
	_, err := store.Put(t.Context(), key, engine.PutRequest{
		Condition: engine.IfAbsent(), Headers: engine.Headers{Metadata: metadata}, Body: engine.Bytes([]byte(text)),
	})
	check(t, err)
}

// delayed calls before ahead of its first Put.
type delayed struct {
	engine.Store
	before func()
}

func (d *delayed) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	before := d.before
	d.before = func() {}
	before()
	return d.Store.Put(ctx, key, req)
}

// newWorker is [worker.New] for a Guard over one of the tests' stores.
func newWorker(g *engine.Guard, iss guard.Issuer, scope string, opts *worker.Options) *worker.Worker {
	return worker.New(front.Guard(g), iss, scope, opts)
}

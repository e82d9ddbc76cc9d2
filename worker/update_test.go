package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

func TestUpdateReadsWhatIsThere(t *testing.T) {
	w, g, _ := open(t)
	job := begin(t, w, "older than all")
	other := fresh(t, begin(t, w, "other"))
	put(t, other, "empty", "", nil, engine.Created)
	_, err := other.Delete(t.Context(), "deleted", nil)
	check(t, err)
	putPlain(t, g.Store(), "unfenced", "plain", nil)
	for key, want := range map[string]string{"missing": "nil+", "deleted": "nil+", "empty": "+", "unfenced": "plain+"} {
		update(t, job, key, "dry", &guard.PutOptions{DryRun: true})
		update(t, job, key, "+", nil)
		if got := read(t, g, key); got != want {
			t.Errorf("%s holds %q, want %q", key, got, want)
		}
	}
}

func TestUpdateStartsAgain(t *testing.T) {
	w, g, _ := open(t)
	calls := 0
	lower := fresh(t, begin(t, w, "lower"))
	otherWriters := []func(){
		func() { put(t, lower, "k", "1", nil, engine.Created) },
		func() { put(t, lower, "k", "2", &guard.PutOptions{Sequence: 2}, engine.Replaced) },
		func() { update(t, begin(t, w, "higher"), "k", "3", nil) },
		func() {},
	}
	res, err := begin(t, w, "A").Update(t.Context(), "k", func(old []byte) ([]byte, error) {
		otherWriters[calls]()
		calls++
		return append(old, 'A'), nil
	}, nil)
	if got := read(t, g, "k"); err != nil || res.Outcome != engine.Replaced || got != "23A" {
		t.Errorf("%q, %v, and the key holds %q", res.Outcome, err, got)
	}
}

func TestUpdateWritesUnchangedBytes(t *testing.T) {
	w, _, _ := open(t)
	update(t, begin(t, w, "A"), "k", "1", nil)
	paused := fresh(t, begin(t, w, "B"))
	update(t, begin(t, w, "C"), "k", "", nil)
	put(t, paused, "k", "late", nil, worker.Superseded)
}

func TestUpdateStopsAtARestoredCounter(t *testing.T) {
	for ahead := int64(1); ahead <= 3; ahead++ {
		w, g, _ := open(t)
		job := begin(t, w, "A")
		lost, err := engine.NewToken(job.Token().Issuer(), "scope", job.Token().Number()+ahead)
		check(t, err)
		_, err = g.Put(t.Context(), lost, "k", engine.Bytes([]byte("before the restore")), nil)
		check(t, err)
		_, err = job.Update(t.Context(), "k", appending("+"), nil)
		failsWith(t, err, engine.ErrIssuerRefuses, "reconcile")
	}
}

func TestUpdateRefuses(t *testing.T) {
	w, _ := withoutKMS(t)
	job := begin(t, w, "A")
	for _, o := range []guard.PutOptions{{IfETag: "x"}, {CreateOnly: true}, {WriteID: engine.WriteID{1}}} {
		_, err := job.Update(t.Context(), "k", appending(""), &o)
		failsWith(t, err, engine.ErrInvalid, "do not set")
	}
	_, err := job.Update(t.Context(), "k", func([]byte) ([]byte, error) { return make([]byte, 64<<20+1), nil }, nil)
	failsWith(t, err, engine.ErrInvalid, "64 MiB")
	_, err = job.Update(t.Context(), "k", func([]byte) ([]byte, error) { return nil, engine.ErrPreconditionFailed }, nil)
	if err != engine.ErrPreconditionFailed {
		t.Errorf("the change's own error became %v", err)
	}
}

// A misreadStore changes what its GETs say about an object.
type misreadStore struct {
	engine.Store
	change func(*engine.Object)
}

func (s misreadStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	if !engine.IsOwn(key) {
		s.change(&obj)
	}
	return obj, body, err
}

func TestUpdateEndsAtABadReading(t *testing.T) {
	for cure, change := range map[string]func(*engine.Object){
		"remove any cache":  func(o *engine.Object) { o.ETag = "cached" },
		"check any proxy":   func(o *engine.Object) { o.ETag = "" },
		"divide the object": func(o *engine.Object) { o.Size = 64<<20 + 1 },
	} {
		synctest.Test(t, func(t *testing.T) {
			w, g, l := open(t)
			update(t, begin(t, w, "A"), "k", "", nil)
			w = newWorker(engine.New(misreadStore{g.Store(), change}, nil), l, "scope", quiet)
			_, err := begin(t, w, "B").Update(t.Context(), "k", appending("B"), nil)
			if !strings.Contains(fmt.Sprint(err), cure) || read(t, g, "k") != "nil" {
				t.Errorf("got %v, want %q and no write", err, cure)
			}
		})
	}
}

func TestUpdateTakesALateRecord(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(afterFresh(c.put), numbered(3)...)
		c.deliver(func(ctx context.Context, j *worker.Job, name string) error {
			return c.note(j.Update(ctx, "out", appending(name), nil))
		}, numbered(2, 1)...)
		c.holds("out", "321", engine.Replaced, engine.Replaced)
		c.deliver(afterFresh(c.put), numbered(2)...)
		c.holds("out", "321", superseded)
	})
}

// Thirty workers add 300 entries to one set in a bucket without KMS, and a plain reader finds them all.
func TestServersUpdate(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	t.Parallel()
	client := serverstest.S3Client(serverstest.SharedMinIONoKMS(t))
	bucket := serverstest.Name(t)
	_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
	check(t, err)
	store := front.Unseal(s3store.New(client, bucket, nil))
	iss, _, _ := onDynalite(t, store)
	var workers sync.WaitGroup
	for i := range 30 {
		handler := newWorker(ordinaryGuard(store), iss, "scope", nil).SQS(addToSet)
		workers.Go(func() {
			for n := range 10 {
				id := fmt.Sprint(i, "-", n)
				if err := deliverMessage(t, handler, id, id); err != nil {
					t.Error(err)
				}
			}
		})
	}
	workers.Wait()
	var set struct{ Seen map[string]bool }
	check(t, json.Unmarshal([]byte(contents(t, client, bucket)["seen.json"]), &set))
	if len(set.Seen) != 300 {
		t.Errorf("the set has %d entries, want 300", len(set.Seen))
	}
}

// deliverMessage delivers one message. It returns an error unless that is acknowledged.
func deliverMessage(t *testing.T, handler func(context.Context, events.SQSEvent) (events.SQSEventResponse, error), id, body string) error {
	answer, err := handler(t.Context(), events.SQSEvent{Records: []events.SQSMessage{{MessageId: id, Body: body}}})
	if len(answer.BatchItemFailures) > 0 {
		return errors.New("message " + id + " has failed")
	}
	return err
}

// A distantStore takes a second for each HEAD, GET and PUT of the key "k".
type distantStore struct{ engine.Store }

func (distantStore) travel(key string) {
	if key == "k" {
		time.Sleep(time.Second)
	}
}

func (s distantStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	s.travel(key)
	return s.Store.Head(ctx, key, o)
}

func (s distantStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s.travel(key)
	return s.Store.Get(ctx, key, o)
}

func (s distantStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	s.travel(key)
	return s.Store.Put(ctx, key, req)
}

// An update is open to a competitor during its GET, and the HEAD and the PUT of its write.
func TestUpdateTakesThreeRoundTripsToItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g, l := open(t)
		update(t, begin(t, w, "A"), "k", "A", nil)
		job := begin(t, newWorker(engine.New(distantStore{g.Store()}, nil), l, "scope", quiet), "B")
		began := time.Now()
		update(t, job, "k", "B", nil)
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("it took %s by the test's clock", took)
		}
	})
}

// oneConnection is a store behind a client with MaxConnsPerHost = 1, in which a GET always gets the
// connection first and keeps it until its body is closed.
type oneConnection struct {
	engine.Store
	busy chan struct{}
}

func (s oneConnection) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	time.Sleep(time.Millisecond)
	s.busy <- struct{}{}
	defer s.Close()
	return s.Store.Head(ctx, key, o)
}

func (s oneConnection) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	object, body, err := s.Store.Get(ctx, key, o)
	if err != nil {
		return object, nil, err
	}
	defer body.Close()
	s.busy <- struct{}{}
	data, err := io.ReadAll(body)
	return object, struct {
		io.Reader
		io.Closer
	}{strings.NewReader(string(data)), s}, err
}

func (s oneConnection) Close() error {
	<-s.busy
	return nil
}

func TestUpdateWithOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, g, l := open(t)
		update(t, begin(t, w, "A"), "k", "A", nil)
		store := oneConnection{g.Store(), make(chan struct{}, 1)}
		update(t, begin(t, newWorker(engine.New(store, nil), l, "scope", quiet), "B"), "k", "B", nil)
	})
}

// vanishing is a store whose object "k" is removed after the first byte of its first response.
type vanishing struct {
	engine.Store
	read bool
}

func (s *vanishing) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if key != "k" || s.read {
		return s.Store.Get(ctx, key, o)
	}
	s.read = true
	return engine.Object{ETag: `"e"`, Size: 3}, io.NopCloser(strings.NewReader("o")), nil
}

func TestUpdateOfAnObjectThatVanishes(t *testing.T) {
	l, remove := embedded()
	defer remove()
	w := newWorker(engine.New(&vanishing{Store: front.Unseal(l.Store("bucket"))}, nil), l, "s", nil)
	res, err := begin(t, w, "A").Update(t.Context(), "k", func(old []byte) ([]byte, error) { return append(old, 'x'), nil }, nil)
	if err != nil || res.Outcome != engine.Created || res.Bytes != 1 {
		t.Errorf("%+v, %v", res, err)
	}
}

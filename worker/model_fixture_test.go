package worker_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/worker"
)

// A memoryBucket is a bucket without KMS or versions, and a counter. It is quick enough for thousands of
// histories on the fake clock. Its writes suffer the faults of the invocation that sends them.
type memoryBucket struct {
	mems3.Stub // the handlers need no other request

	mu      sync.Mutex
	objects map[string]memoryObject
	// counter has the key items too.
	counter *sharedscope.Issuer
	tokens  map[string]engine.Token
	// begun lists the events in the order in which their handlers first began, with or without a token.
	begun []string
}

type memoryObject struct {
	engine.Object
	body []byte
}

func newMemoryBucket(t *testing.T) *memoryBucket {
	b := &memoryBucket{objects: make(map[string]memoryObject), tokens: make(map[string]engine.Token)}
	b.counter = sharedscope.New(t, b, engine.IssuerID{1}, "scope")
	return b
}

// process returns a worker that knows nothing yet.
func (b *memoryBucket) process(opts *worker.Options) *worker.Worker {
	return newWorker(ordinaryGuard(b), hooked(b.counter, b.tokenOf), "scope", opts)
}

// tokenOf returns the token of an event, or a new one if event is empty.
func (b *memoryBucket) tokenOf(event string) (_ engine.Token, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if event == "" || b.tokens[event].IsZero() {
		b.tokens[event], err = b.counter.Issue(context.Background(), "scope")
	}
	return b.tokens[event], err
}

// List finds no other scope.
func (b *memoryBucket) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(func(engine.Listed, error) bool) {}
}

func (b *memoryBucket) noteBegin(event string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.begun, event) {
		b.begun = append(b.begun, event)
	}
}

func (b *memoryBucket) URL(key string) string { return "s3://bucket/" + key }

func (b *memoryBucket) Settings(context.Context) (engine.Settings, error) {
	return engine.Settings{Versioning: engine.VersioningOff}, nil
}

func (b *memoryBucket) object(key string) memoryObject {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.objects[key]
}

func (b *memoryBucket) text(key string) string { return string(b.object(key).body) }

func (b *memoryBucket) Head(ctx context.Context, key string, _ engine.HeadOptions) (engine.Object, error) {
	obj, _, err := b.Get(ctx, key, engine.ReadOptions{})
	return obj, err
}

func (b *memoryBucket) Get(_ context.Context, key string, _ engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	o := b.object(key)
	o.Date = time.Now().Truncate(time.Second)
	if o.ETag == "" {
		return o.Object, nil, engine.ErrNotFound
	}
	return o.Object, io.NopCloser(bytes.NewReader(o.body)), nil
}

// Put also takes a request without a condition.
func (b *memoryBucket) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	body, err := io.ReadAll(req.Body.Reader())
	if err != nil {
		return engine.PutResult{}, err
	}
	etag := fmt.Sprintf(`"%x"`, md5.Sum(body))
	apply := func() error {
		c := req.Condition
		if err := c.Limit().Check(time.Now()); err != nil {
			return err
		}
		if (c.Absent() || c.ETag() != "") && c.ETag() != b.objects[key].ETag {
			return engine.ErrPreconditionFailed
		}
		b.objects[key] = memoryObject{engine.Object{ETag: etag, Size: int64(len(body)), LastModified: time.Now(), Headers: req.Headers}, body}
		return nil
	}
	res := engine.PutResult{ETag: etag, Date: time.Now().Truncate(time.Second)}
	if engine.IsOwn(key) { // the scope is created before the history begins
		return res, apply()
	}
	return res, invocationOf(ctx).send(apply)
}

// The faults of an invocation. The last three strike one of its writes.
const (
	diesBeforeTheMessage = iota
	workFails
	diesBeforeTheWrite
	diesAfterTheWrite
	losesTheAnswer
	kindsOfFaults
)

// A schedule says how deliveries meet. The second is the hardest for the guard, since a late write that
// it refuses would have been right.
type schedule string

const (
	inTurns            schedule = "in turns"
	overlapping        schedule = "overlapping"
	failingAfterPauses schedule = "overlapping and failing after pauses"
)

// An invocation is one delivery of a message, with at most one fault and one pause.
type invocation struct {
	bucket         *memoryBucket
	fault          int
	faultyWrite    int32
	pausedWrite    int32
	latency, pause time.Duration

	writes atomic.Int32
	ctx    context.Context
	die    context.CancelFunc
}

type invocationKey struct{}

func newInvocation(b *memoryBucket, random *rand.Rand, s schedule) *invocation {
	in := &invocation{
		bucket:      b,
		fault:       min(random.IntN(2*kindsOfFaults), kindsOfFaults),
		faultyWrite: 1 + random.Int32N(2),
		pausedWrite: 1 + random.Int32N(10),
		latency:     time.Duration(random.Int64N(int64(2 * time.Second))),
		pause:       time.Duration(random.Int64N(int64(2 * time.Minute))),
	}
	if s == overlapping && in.pausedWrite <= 2 {
		in.fault = kindsOfFaults
	}
	in.ctx, in.die = context.WithCancel(context.WithValue(context.Background(), invocationKey{}, in))
	return in
}

func invocationOf(ctx context.Context) *invocation { return ctx.Value(invocationKey{}).(*invocation) }

var errNoAnswer = errors.New("no answer")

// send applies a write to the bucket, under its lock.
func (in *invocation) send(apply func() error) error {
	fault := kindsOfFaults
	nth := in.writes.Add(1)
	if nth == in.faultyWrite {
		fault = in.fault
	}
	time.Sleep(in.latency)
	if nth == in.pausedWrite {
		time.Sleep(in.pause)
	}
	switch fault {
	case diesBeforeTheWrite:
		in.die()
	case diesAfterTheWrite:
		defer in.die()
	}
	if err := in.ctx.Err(); err != nil {
		return err
	}
	in.bucket.mu.Lock()
	defer in.bucket.mu.Unlock()
	err := apply()
	if fault == losesTheAnswer {
		return errNoAnswer
	}
	return err
}

// plainPut writes without the guard. Like an SDK, it repeats a request that got no answer.
func plainPut(ctx context.Context, key, body string, c engine.Condition) error {
	_, err := invocationOf(ctx).bucket.Put(ctx, key, engine.PutRequest{Condition: c, Body: engine.Bytes([]byte(body))})
	if errors.Is(err, errNoAnswer) {
		return plainPut(ctx, key, body, c)
	}
	return err
}

// The functions below are the reader's own in the manual's handlers.

func listRows(ctx context.Context) (string, error) {
	b := invocationOf(ctx).bucket
	b.mu.Lock()
	defer b.mu.Unlock()
	rows := slices.DeleteFunc(slices.Sorted(maps.Keys(b.objects)), func(key string) bool { return !strings.HasPrefix(key, "rows/") })
	return strings.Join(rows, " "), nil
}

func work(ctx context.Context) error {
	if invocationOf(ctx).fault == workFails {
		return errors.New("the work has failed")
	}
	return nil
}

// render gives other bytes at each delivery.
func render(text string) []byte { return fmt.Append(nil, text, " at ", time.Now()) }

func readInput(ctx context.Context, name string) ([]byte, error) {
	return invocationOf(ctx).bucket.object("inbox/" + name).body, nil
}

func deleteInput(ctx context.Context, name string) error {
	in := invocationOf(ctx)
	return in.send(func() error {
		delete(in.bucket.objects, "inbox/"+name)
		return nil
	})
}

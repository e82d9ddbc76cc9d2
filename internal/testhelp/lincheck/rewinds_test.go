package lincheck_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/worker"
)

// TestWorkersRewound reads a shard of a DynamoDB stream to its end several times, from random places,
// behind a bad network. Meanwhile deliveries that Lambda has given up on go on. After each reading,
// every key must hold the output of its last record.
func TestWorkersRewound(t *testing.T) {
	t.Parallel()
	for _, seed := range seeds() {
		synctest.Test(t, func(t *testing.T) { runRewinds(t, seed) })
	}
}

// A change is a record of the shard. It writes its index to a key, or deletes the key.
type change struct {
	index     int
	item, key string
	deletes   bool
}

func runRewinds(t *testing.T, seed uint64) {
	r := lincheck.Rand(seed, -4)
	f := newFleet(t, seed, r)
	shard := make([]change, 6)
	for i := range shard {
		shard[i] = change{index: i, item: oneOf(r, "a", "b"), key: oneOf(r, "x", "y"), deletes: r.IntN(4) == 0}
	}
	want := make(map[string]string)
	for range 3 {
		var abandoned sync.WaitGroup
		for _, c := range shard[r.IntN(len(shard)):] {
			if r.IntN(3) == 0 {
				w := oneOf(r, f.workers...)
				works := lincheck.Pause(r)
				abandoned.Go(func() { f.handle(w, c, works) })
			}
			f.retry(r, c)
			want[c.key] = strconv.Itoa(c.index)
			if c.deletes {
				want[c.key] = ""
			}
		}
		abandoned.Wait()
		time.Sleep(time.Hour) // whatever is still on its way arrives
		for key, text := range want {
			if got := f.read(key); got != text {
				f.fail("%s holds %q, not %q", key, got, text)
			}
		}
	}
}

// retry delivers a record until it is acknowledged.
func (f *fleet) retry(r *rand.Rand, c change) {
	for range 50 {
		if f.handle(oneOf(r, f.workers...), c, lincheck.Pause(r)) {
			return
		}
		time.Sleep(oneOf(r, 0, blockedFor))
	}
	f.fail("record %d blocks its shard", c.index)
}

func (f *fleet) handle(w *worker.Worker, c change, works time.Duration) (acknowledged bool) {
	text := strconv.Itoa(c.index)
	resp, err := w.DynamoDB(func(ctx context.Context, j *worker.Job, _ events.DynamoDBEventRecord) (err error) {
		time.Sleep(works)
		if c.deletes {
			_, err = j.Delete(ctx, c.key, nil)
		} else {
			_, err = j.Put(ctx, c.key, engine.Bytes([]byte(text)), nil)
		}
		return err
	})(f.Context(), events.DynamoDBEvent{Records: []events.DynamoDBEventRecord{{EventID: text, Change: events.DynamoDBStreamRecord{
		SequenceNumber: text, Keys: map[string]events.DynamoDBAttributeValue{"id": events.NewStringAttribute(c.item)},
	}}}})
	return err == nil && len(resp.BatchItemFailures) == 0
}

// read returns "" for a deleted key.
func (f *fleet) read(key string) string {
	_, body, err := engine.New(f.mem, nil).Get(f.Context(), key, nil)
	if errors.Is(err, engine.ErrNotFound) {
		return ""
	}
	if err != nil {
		f.Fatal(err)
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err != nil {
		f.Fatal(err)
	}
	return string(text)
}

package fleet

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A slowStore adds latency to the requests for one key: a round trip, plus the time for which
// an applied write locks the key. A request that finds the key locked retries after a random
// delay of up to retry, as in MinIO.
//
// Each writer has its own random source, so a simulation always has the same result.
type slowStore struct {
	engine.Store
	latency
	key  *sync.Mutex
	rand *rand.Rand
}

type latency struct{ travel, apply, retry time.Duration }

func (s *slowStore) wait(upTo time.Duration) { time.Sleep(time.Duration(s.rand.Int64N(int64(upTo)))) }

func (s *slowStore) lock() {
	s.wait(s.travel)
	for !s.key.TryLock() {
		s.wait(s.retry)
	}
}

func (s *slowStore) unlock() {
	s.key.Unlock()
	s.wait(s.travel)
}

func (s *slowStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	s.lock()
	defer s.unlock()
	return s.Store.Head(ctx, key, o)
}

func (s *slowStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	s.lock()
	defer s.unlock()
	res, err := s.Store.Put(ctx, key, req)
	if err == nil {
		time.Sleep(s.apply)
	}
	return res, err
}

// A contest is the result of writers that all write one key, per second.
type contest struct{ written, stale, requests float64 }

// compete runs writers that each take a token and write the key, again and again.
func compete(t testing.TB, writers int, length time.Duration, open func(writer int) engine.Store) contest {
	root := mems3.New()
	iss := sharedscope.New(t, root, engine.IssuerID{1}, scope)
	var wg sync.WaitGroup
	var written, stale, sent atomic.Int64
	end := time.Now().Add(length)
	for i := range writers {
		jitter := rand.New(rand.NewPCG(1, uint64(i)))
		r := &requests{Store: open(i)}
		g := vouched.Guard(r, &engine.Options{RootStore: root, Issuer: iss.Of, Rand: rand.NewChaCha8([32]byte{byte(i)}), Backoff: func(n int) time.Duration { // the default, with a seed
			return time.Duration(jitter.Int64N(int64(min(50*time.Millisecond<<min(n-1, 10), 5*time.Second))))
		}})
		wg.Go(func() {
			defer func() { sent.Add(r.reads.Load() + r.puts.Load()) }()
			time.Sleep(time.Duration(i) * time.Microsecond) // so that the first tokens have an order
			for time.Now().Before(end) {
				tok, err := iss.Issue(t.Context(), scope)
				if err == nil {
					_, err = g.Put(t.Context(), tok, "latest", body(int(tok.Number())), nil)
				}
				switch {
				case err == nil:
					written.Add(1)
				case errors.Is(err, engine.ErrStale):
					stale.Add(1)
				default:
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	s := length.Seconds()
	return contest{float64(written.Load()) / s, float64(stale.Load()) / s, float64(sent.Load()) / s}
}

func simulate(t *testing.T, writers int, length time.Duration, l latency) (c contest) {
	synctest.Test(t, func(t *testing.T) {
		m, key := mems3.New(), new(sync.Mutex)
		c = compete(t, writers, length, func(i int) engine.Store {
			return &slowStore{m, l, key, rand.New(rand.NewPCG(2, uint64(i)))}
		})
	})
	return c
}

func (c contest) String() string {
	return fmt.Sprintf("%.0f | %.0f | %.0f", c.written, c.stale, c.requests)
}

// TestOneKey simulates S3. The key's item has no latency.
func TestOneKey(t *testing.T) {
	const columns = "written a second | refused as stale | requests |"
	var b strings.Builder
	b.WriteString("| writers | " + columns + "\n|---|---|---|---|\n")
	for _, n := range []int{1, 2, 8, 32} {
		c := simulate(t, n, 20*time.Second, latency{travel: 10 * time.Millisecond, apply: 55 * time.Millisecond, retry: 5 * time.Millisecond})
		fmt.Fprintf(&b, "| %d | %v |\n", n, c)
	}
	golden.Section(t, page, "one key on S3", b.String(), *update)
}

// BenchmarkOneKey measures on MinIO what TestOneKey simulates. The fence and the key's item stay in memory.
//
//	S3FENCE_SERVERS=minio go test ./internal/engine/fleet -run - -bench . -benchtime 10x
func BenchmarkOneKey(b *testing.B) {
	client, bucket := serverstest.S3Client(serverstest.MinIO(b, nil)), "mem" // the bucket that the scope owns
	if _, err := client.CreateBucket(b.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		b.Fatal(err)
	}
	store := front.Unseal(s3store.New(client, bucket, nil))
	for _, n := range []int{1, 2, 8} {
		b.Run(fmt.Sprintf("writers=%d", n), func(b *testing.B) {
			if err := store.Delete(b.Context(), "latest"); err != nil {
				b.Fatal(err)
			}
			c := compete(b, n, time.Duration(b.N)*time.Second, func(int) engine.Store { return store })
			b.ReportMetric(c.written, "written/s")
			b.ReportMetric(c.stale, "stale/s")
			b.ReportMetric(c.requests, "requests/s")
		})
	}
}

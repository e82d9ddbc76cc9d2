//go:build unix

// Package workerfight has worker processes mirror a few inputs that keep changing, while they are stopped and killed,
// and their requests are held and lost. It needs MinIO and dynalite.
package workerfight

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storeclock"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

var (
	fightFor  = flag.Duration("workers.fight", 0, "for how long TestWorkerFight begins further rounds")
	fightSeed = flag.Uint64("workers.seed", 1, "what TestWorkerFight chooses its changes and faults by; 0 is a random seed")
)

func TestMain(m *testing.M) {
	if os.Getenv(workerVariable) != "" {
		if err := work(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	var err error
	if commandDir, err = os.MkdirTemp("", "workerfight"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	status := serverstest.Main(m)
	_ = os.RemoveAll(commandDir) // the tests have their result
	os.Exit(status)
}

const (
	lanes           = 6
	keysPerRound    = 2
	changesPerRound = 40
)

// In each round, a few inputs are uploaded and deleted, mostly with content that they have had before. Their events
// arrive late, twice and out of order. Once all events are handled, the outputs must mirror the inputs. In a versioned
// bucket, the history of each output must also show that no older write has followed a newer one.
func TestWorkerFight(t *testing.T) {
	tier.Second(t)
	seed := *fightSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	for n, tt := range []variant{
		{name: "versioned", versioned: true},
		{name: "versioned with notifications", versioned: true, notified: true},
		{name: "default with notifications", notified: true},
		{name: "named over two buckets", versioned: true, named: true},
		{name: "items in the bucket", versioned: true, inBucket: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			t.Logf("for at least %v, with -workers.seed %d", *fightFor, seed)
			f := newFight(t, rand.New(rand.NewPCG(seed, uint64(n))), tt)
			t.Cleanup(func() { t.Log(f.tally) })
			f.checkAgain(f.run(*fightFor))
		})
	}
}

// A variant describes a fight's buckets and its scope.
type variant struct {
	name      string
	versioned bool
	// notified means that the events are MinIO's own.
	notified bool
	// named means that the scope has a name, and also owns out/ in a second bucket.
	named bool
	// inBucket means that the counter and the key items are in the bucket.
	inBucket bool
}

// A fight is one scope, with its queue and its workers.
type fight struct {
	*testing.T
	variant
	layout
	rng *rand.Rand
	// plain reaches MinIO without faults.
	plain   *s3.Client
	clock   *storeclock.Clock
	queue   *queue
	lanes   []*lane
	tally   *tally
	journal *journal
}

func newFight(t *testing.T, rng *rand.Rand, v variant) *fight {
	f := &fight{T: t, variant: v, rng: rng, queue: newQueue(fork(rng)), tally: new(tally), journal: new(journal)}
	f.layout = layout{Bucket: serverstest.Name(t), InBucket: v.inBucket}
	if v.named {
		f.Second = serverstest.Name(t)
	}
	dynalite := serverstest.SharedDynalite(t)
	minio := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true, Webhook: f.queue.webhook(t)})
	f.plain = serverstest.S3Client(minio)
	var owns []string
	for _, bucket := range f.buckets() {
		_, err := f.plain.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
		f.check(err)
		if v.versioned {
			serverstest.KeepVersions(t, minio, bucket)
		}
		owns = append(owns, "s3://"+bucket+"/out/")
	}
	if v.notified {
		f.subscribe()
	}
	f.startClock(minio)
	for n := range lanes {
		f.lanes = append(f.lanes, f.newLane(n, minio, dynalite))
	}
	if v.named { // the second bucket's profile belongs under the scope's root
		_, err := f.plain.CopyObject(t.Context(), &s3.CopyObjectInput{
			Bucket: &f.Bucket, Key: new(engine.RootKey(f.Second, "profile.json")), CopySource: new(f.Second + "/" + engine.RootKey("", "profile.json")),
		})
		f.check(err)
	}

	client := serverstest.S3Client(serverstest.At(minio, f.lanes[0].s3.URL()))
	guardOf := func(_ context.Context, url string) (*engine.Guard, error) {
		bucket, _, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
		return front.Engine(f.guard(client, bucket, nil)), nil
	}
	var iss issuer.ExclusiveIssuer = issuer.NewS3(front.Unseal(s3store.New(client, f.Bucket, nil)), "")
	var err error
	if !v.inBucket {
		iss, _, err = issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(dynalite), f.Bucket)
		f.check(err)
	}
	name := scopename.Of(owns[0])
	if v.named {
		name = f.scope()
	}
	_, err = issuer.InitShared(t.Context(), front.Engine(f.guard(client, f.Bucket, nil)), iss, name, issuer.SharedOptions{Owns: owns, Guard: guardOf})
	f.check(err)
	return f
}

func (f *fight) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// fork returns a source for another goroutine.
func fork(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 0)) }

func oneOf[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

func upTo(rng *rand.Rand, d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }

// run plays rounds until d has passed, each habit has had one, and nothing is lacking. It returns
// the last round's inputs.
func (f *fight) run(d time.Duration) (names []string) {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for _, l := range f.lanes {
		running.Go(func() { l.run(ctx) })
	}
	const enough = 20 // rounds for everything to happen
	end := time.Now().Add(d)
	for n := 0; !f.Failed() && (n < len(habits) || time.Now().Before(end) || len(f.lacks()) > 0); n++ {
		if lacks := f.lacks(); n > enough && len(lacks) > 0 {
			f.Fatalf("nothing was shown about %q", lacks)
		}
		previous := names
		names = f.round(n)
		f.checkAgain(previous)
	}
	return names
}

// habits choose an input's next content from its last. An empty one is a missing input, which is never deleted, since
// MinIO might not report that. Each round has one habit.
var habits = []func(rng *rand.Rand, last string) string{
	func(rng *rand.Rand, last string) string {
		if last != "" && rng.IntN(3) == 0 {
			return ""
		}
		return oneOf(rng, "A", "A", "A", "A", "A", "B", "B", "B", fmt.Sprint(rng.Uint64()), largeInput)
	},
	// An ETag recurs soon, and no delete waits for the puts in flight.
	func(_ *rand.Rand, last string) string { return map[string]string{"": "A", "A": "B", "B": "A"}[last] },
	// An object's absence recurs soon.
	func(_ *rand.Rand, last string) string { return map[string]string{"": "A", "A": ""}[last] },
}

// round changes some new inputs, waits until all events are handled, and checks the outputs. The faults never pause.
func (f *fight) round(n int) (names []string) {
	for k := range keysPerRound {
		names = append(names, fmt.Sprintf("%d/a+b c%%20%d", n, k))
	}
	contents := make(map[string]string)
	for range changesPerRound {
		serverstest.Until(f.T, "the workers catch up", func() bool { return f.queue.unhandled.Load() < 2*lanes || f.Failed() })
		name := oneOf(f.rng, names...)
		key := "in/" + name
		content := habits[n%len(habits)](f.rng, contents[name])
		deletes := content == ""
		f.queue.unhandled.Add(1)
		var err error
		if deletes {
			_, err = f.plain.DeleteObject(f.Context(), &s3.DeleteObjectInput{Bucket: &f.Bucket, Key: &key})
		} else {
			_, err = f.plain.PutObject(f.Context(), &s3.PutObjectInput{Bucket: &f.Bucket, Key: &key, Body: strings.NewReader(content)})
		}
		f.check(err)
		contents[name] = content
		f.tally.add("change")
		if !f.notified {
			f.queue.send(notification(f.Bucket, key, deletes))
		}
	}
	serverstest.Until(f.T, "all events are handled", func() bool { return f.queue.unhandled.Load() == 0 || f.Failed() })
	if !f.Failed() {
		for _, name := range names {
			f.checkMirrored(name)
		}
	}
	return names
}

// checkAgain checks the outputs of an earlier round, whose held requests have arrived meanwhile.
func (f *fight) checkAgain(names []string) {
	for _, name := range names {
		if !f.Failed() {
			f.checkMirrored(name)
		}
		if f.versioned {
			f.checkHistory(f.outputOf(name))
		}
	}
}

// A tally counts what has happened in a fight.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

const (
	handledEvent    = "event handled"
	killedInCommit  = "killed during a commit"
	stoppedInCommit = "stopped during a commit"
	strandedCommit  = "commit arrived after its delivery"
	s3Fault         = "S3 request failed or lost"
	tableFault      = "DynamoDB request failed or lost"
	itemFault       = "request for an item in the bucket failed or lost"
	expiredRequest  = "request rejected as expired"
)

// lacks returns what a fight must have had to show anything, and has not happened yet.
func (f *fight) lacks() []string {
	required := []string{
		killedInCommit, stoppedInCommit, strandedCommit, s3Fault, expiredRequest,
		"write created", "write replaced", "write deleted", "write superseded",
	}
	for _, w := range ways {
		required = append(required, "written "+w)
	}
	if f.inBucket {
		required = append(required, itemFault)
	} else {
		required = append(required, tableFault)
	}
	return slices.DeleteFunc(required, func(what string) bool { return f.tally.count(what) > 0 })
}

func (t *tally) add(what string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[string]int)
	}
	t.counts[what]++
}

func (t *tally) count(what string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[what]
}

func (t *tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var text strings.Builder
	for _, what := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Fprintf(&text, "\n%6d %s", t.counts[what], what)
	}
	return text.String()
}

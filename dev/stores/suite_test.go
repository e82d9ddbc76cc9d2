//go:build linux

package stores

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/internal/testhelp/corrupt"
	"github.com/s3fence/s3fence/internal/testhelp/issuersuite"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storesuite"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// A suite holds the tests that every store gets.
type suite struct {
	*store
	// versioned reports whether the store can guard a bucket that keeps versions.
	versioned bool
	// ignoresHashes reports whether the store accepts a body that matches neither its signed hash nor its CRC.
	ignoresHashes bool
	// known are the cases of storesuite in which the store differs from S3. knownMinIOGo adds those
	// of that SDK.
	known, knownMinIOGo map[string]string
	// another, if set, starts an equal store, for tests that would disturb each other on one.
	another func(*testing.T) *store
	// disturb, if set, runs last, when nothing else uses the store. It gets a proven bucket.
	disturb func(*testing.T, bucket)
}

// run runs the suite, and reports the store's verdict.
func (s suite) run(t *testing.T) {
	b := s.newSupportedBucket(t)
	wait := "not measured"
	defer func() { s.report(t, "pass", wait) }()
	together(t, map[string]func(*testing.T){
		"store":   s.testStore,
		"issuer":  s.testIssuer,
		"nights":  s.testNights,
		"corrupt": s.testCorruption,
		"proven": func(t *testing.T) {
			b.run(t, 0, "run", b.url("first/"), "--", "true")
			t.Log(b.through(1).run(t, 0, "doctor", "--save", b.url("")))
			t.Run("prove", b.testClaims)
			t.Run("worker", b.testWorker)
			t.Run("builds", b.testBuilds)
			t.Run("jobs", func(t *testing.T) { b.handOver(t, 6, nil) })
			t.Run("crash", func(t *testing.T) { wait = b.waitAfterCrash(t).String() })
		},
	})
	if s.disturb != nil {
		s.disturb(t, b)
	}
}

// apart returns the store for a test that runs beside others.
func (s suite) apart(t *testing.T) *store {
	if s.another == nil {
		return s.store
	}
	return s.another(t)
}

// sdks are the two ways to reach a bucket.
var sdks = map[string]func(*testing.T, bucket) engine.Store{
	"aws": func(_ *testing.T, b bucket) engine.Store { return front.Unseal(s3store.New(b.s3, b.name, nil)) },
	"minio-go": func(t *testing.T, b bucket) engine.Store {
		return front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, serverstest.At(b.store.node(0), b.endpoint)), b.name, nil))
	},
}

func (s suite) testStore(t *testing.T) {
	tests := map[string]func(*testing.T){}
	for sdk, open := range sdks {
		on := s.apart(t)
		h := storesuite.Harness{Limits: true, PageSize: 1000, Brief: true, Known: maps.Clone(s.known)}
		if sdk == "minio-go" {
			maps.Copy(h.Known, s.knownMinIOGo)
		}
		h.Open = func(t *testing.T) engine.Store { return open(t, on.newBucket(t)) }
		if s.versioned {
			h.Versioned = func(t *testing.T) (engine.Store, func(*testing.T, string)) {
				b := on.newBucket(t)
				b.setVersioning(t, types.BucketVersioningStatusEnabled)
				return open(t, b), func(t *testing.T, key string) {
					_, err := b.s3.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &b.name, Key: &key})
					check(t, err)
				}
			}
		}
		tests[sdk] = func(t *testing.T) { storesuite.Run(t, h) }
	}
	together(t, tests)
}

func (s suite) testCorruption(t *testing.T) {
	on := s.apart(t)
	b := on.newBucket(t)
	corrupt.Run(t, on.node(0), b.name, corrupt.Unsigned)
	if !s.ignoresHashes {
		corrupt.Run(t, on.node(0), b.name, corrupt.Hash)
	}
}

// testIssuer keeps the counters in the store. Their clients use all nodes in turn.
func (s suite) testIssuer(t *testing.T) {
	tests := map[string]func(*testing.T){}
	for name, run := range map[string]func(*testing.T, issuersuite.Harness){
		"counters": issuersuite.Run, "leases": issuersuite.RunLeases, "exclusive": issuersuite.RunExclusive,
	} {
		tests[name] = func(t *testing.T) {
			b := s.apart(t).newBucket(t)
			var clients atomic.Int32
			run(t, issuersuite.Harness{Callers: 8, Each: 5, Open: func(t *testing.T) issuersuite.Issuer {
				return issuer.NewS3(sdks["aws"](t, b.through(int(clients.Add(1)))), "team")
			}})
		}
	}
	together(t, tests)
}

// testNights runs jobs of dev/engines, which compares each night with the same job without the guard.
func (s suite) testNights(t *testing.T) {
	on := s.apart(t)
	cmd := exec.CommandContext(t.Context(), engines, "-test.v", "-test.run", "^TestNights$/^(boto3|rclone)$", "-engines.all", "-engines.store", on.urls[0])
	if s.needsVersioning {
		cmd.Args = append(cmd.Args, "-engines.versioning")
	}
	cmd.Dir = "../engines"
	cmd.Env = append(os.Environ(), "S3FENCE_TIER=all", "S3FENCE_SERVERS=all", "AWS_ACCESS_KEY_ID="+accessKey, "AWS_SECRET_ACCESS_KEY="+on.secret)
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Count(string(out), "--- PASS: TestNights/") != 2 {
		t.Errorf("%v\n%s", err, out)
	}
}

func (b bucket) testClaims(t *testing.T) {
	said := b.run(t, 0, "prove", "--all", b.url("prove"))
	all := len(prove.Claims()) + len(prove.ExclusiveClaims())
	t.Log(find(t, fmt.Sprintf(`(%d of %[1]d claims hold)`, all), said))
}

// testWorker delivers each event to two workers at once, and all older events to others beside them.
func (b bucket) testWorker(t *testing.T) {
	tokens, err := localstack.Open(t.TempDir(), nil)
	check(t, err)
	defer tokens.Close()
	_, err = issuer.InitShared(t.Context(), engine.New(sdks["aws"](t, b), nil), tokens, "events", issuer.SharedOptions{Owns: []string{b.url("events/")}})
	check(t, err)
	deliver := func(node int, id string) {
		g := s3store.New(b.through(node).s3, b.name, nil).Guard(nil)
		w := worker.New(g, tokens, "events", &worker.Options{Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))})
		handle := w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
			_, err := job.Put(ctx, "events/latest", engine.Bytes([]byte(m.Body)), nil)
			return err
		})
		res, err := handle(t.Context(), events.SQSEvent{Records: []events.SQSMessage{{MessageId: id, Body: id}}})
		if err != nil || len(res.BatchItemFailures) > 0 {
			t.Errorf("event %s: failures %v, %v", id, res.BatchItemFailures, err)
		}
	}
	ids := []string{"first", "second", "third", "fourth"}
	for i, newest := range ids {
		var wg sync.WaitGroup
		for _, id := range ids[:i+1] {
			wg.Go(func() { deliver(0, id) })
			wg.Go(func() { deliver(1, id) })
		}
		wg.Wait()
		if got, _ := b.get(t, "events/latest"); got != newest {
			t.Errorf("after the %s event, the object is that of the %s", newest, got)
		}
	}
}

// refusesJobs checks that the first run, which proves the store, and the next one both name the cure.
func (b bucket) refusesJobs(t *testing.T, cure string) {
	for _, which := range []string{"first", "next"} {
		said := b.run(t, 15, "run", b.url("refused/"), "--", "true")
		t.Log(said)
		if !b.names(said, cure) {
			t.Errorf("the %s run does not name %s", which, cure)
		}
	}
}

package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// as returns the owner with a client whose every request is the n-th attempt of the same call.
func (o *owner) as(n int) *owner {
	return &owner{Client: s3.New(o.Options(), asAttempt("same", n)), t: o.t, bucket: o.bucket, token: o.token}
}

func ifAbsent(in *s3.PutObjectInput) { in.IfNoneMatch = new("*") }

// TestRepeatedIDs: forked processes send equal ids. Each writes a file and renames it.
func TestRepeatedIDs(t *testing.T) {
	for name, attempts := range map[string][]int{"first attempts": {1, 1, 1}, "unnumbered": {0, 0, 0}, "like retries": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			w := localFixture(t)
			o := w.owner(t)
			for i, n := range attempts {
				task, child := fmt.Sprint("task ", i), o.as(n)
				must(t, ok(child.put("out.tmp", task)))
				must(t, child.copy("out.tmp", "out"))
				must(t, child.writes("-out.tmp"))
				o.holds("out", task)
				o.lacks(t, "out.tmp")

				must(t, ok(child.put("same", "bytes")))
				o.holds("same", "bytes")
				must(t, ok(child.deleteAll("same")))
				o.lacks(t, "same")

				must(t, ok(child.put("meta", "bytes", func(in *s3.PutObjectInput) { in.Metadata = map[string]string{"by": task} })))
				if info, err := o.guard.Stat(t.Context(), "meta"); err != nil || info.Metadata["by"] != task {
					t.Errorf("%v, %v, want the metadata of %s", info.Metadata, err, task)
				}
			}
		})
	}
}

// TestRepeatedIDsAndLocks: only one of the processes that share an id gets the lock.
func TestRepeatedIDsAndLocks(t *testing.T) {
	for name, second := range map[string]struct {
		attempts []int
		body     string
	}{
		"a first attempt, and its retry": {[]int{1, 2}, "mine"},
		"unnumbered":                     {[]int{0}, "mine"},
		"other bytes":                    {[]int{2}, "ours"},
	} {
		t.Run(name, func(t *testing.T) {
			o := localFixture(t).owner(t)
			must(t, ok(o.as(1).put("lock", "mine", ifAbsent)))
			for _, n := range second.attempts {
				refused(t, ok(o.as(n).put("lock", second.body, ifAbsent)), "PreconditionFailed", "exists")
			}
		})
	}
}

// TestRetryOfStream: the bytes of a large body are known only at its end.
func TestRetryOfStream(t *testing.T) {
	o := localFixture(t).owner(t)
	first, other := strings.Repeat("x", 9<<20), strings.Repeat("x", 9<<20-1)+"y"
	must(t, ok(o.as(1).put("k", first, ifAbsent)))
	must(t, ok(o.as(2).put("k", first, ifAbsent)))
	refused(t, ok(o.as(3).put("k", other, ifAbsent)), "SlowDown", "again")
	refused(t, ok(o.as(4).put("k", other, ifAbsent)), "PreconditionFailed", "exists")
	must(t, ok(o.as(1).put("k", first)))
	refused(t, ok(o.as(2).put("k", other)), "SlowDown", "again")
	must(t, ok(o.as(3).put("k", other)))
	o.holds("k", other)
}

// TestRetryAfterChange: it is written again. A former owner's is not, but its first attempt was.
func TestRetryAfterChange(t *testing.T) {
	w := localFixture(t)
	w.guard.Backoff = func(int) time.Duration { return 0 }
	m := w.meddle()
	o := w.owner(t)
	other := w.join(t, o)
	m.around(func(_ context.Context, put func() error) error {
		must(t, put())
		must(t, other.writes("a", "b", "k"))
		return io.ErrUnexpectedEOF
	})
	refused(t, ok(o.as(1).put("k", "mine")), "InternalError", "outcome unknown")
	must(t, ok(o.as(2).put("k", "mine")))
	o.holds("k", "mine")

	w = localFixture(t) // in which no lost request delays the next owner
	o = w.owner(t)
	must(t, ok(o.as(2).put("k", "mine")))
	must(t, ok(w.owner(t).put("k", "newer")))
	refused(t, ok(o.as(3).put("k", "mine")), "InternalError", "may have been applied")
	o.holds("k", "newer")
}

// TestRetryAfterTagging: new tags are a change too.
func TestRetryAfterTagging(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "")
	o := w.owner(t)
	must(t, ok(o.as(1).put("k", "bytes")))
	must(t, ok(o.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
		Bucket: o.bucket, Key: new("k"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("t"), Value: new("1")}}},
	})))
	must(t, ok(o.as(2).put("k", "bytes")))
	if tags, err := w.store.Tags(t.Context(), "k", ""); err != nil || len(tags) > 0 {
		t.Errorf("%v, %v", tags, err)
	}
}

// TestSecondComplete: an upload is completed with one list of parts.
func TestSecondComplete(t *testing.T) {
	test := func(t *testing.T, w *gatewayFixture, others int) {
		o := w.owner(t)
		up := o.begin("k")
		one, two := up.part(1, "one"), up.part(2, "two")
		must(t, ok(up.complete(one)))
		for _, up.o = range []*owner{o, w.join(t, o)}[:1+others] {
			refused(t, ok(up.complete(two)), "NoSuchUpload", "")
			must(t, ok(up.complete(one)))
		}
		o.holds("k", "one")
	}
	t.Run("embedded", func(t *testing.T) { test(t, localFixture(t), 0) })
	t.Run("KMS", func(t *testing.T) { test(t, kmsFixture(t, serverstest.SharedMinIO(t)), 0) })
	for name, direct := range map[string]bool{"minio": true, "minio, staged": false} {
		t.Run(name, func(t *testing.T) { test(t, minioFixture(t, serverstest.SharedMinIO(t), nil, direct), 1) })
	}
}

// TestSecondCompleteOfStaged: the first one put its parts together, and then had to wait.
func TestSecondCompleteOfStaged(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), false)
	w.guard.MaxAttempts = 1
	m := w.meddle()
	o := w.owner(t)
	up := o.begin("k")
	one, two := up.part(1, "one"), up.part(2, "two")
	m.around(func(context.Context, func() error) error { return engine.ErrNotSent })
	refused(t, ok(up.complete(one)), "ServiceUnavailable", "")
	refused(t, ok(up.complete(two)), "NoSuchUpload", "")
	must(t, ok(up.complete(one)))
	o.holds("k", "one")
}

// TestRepeatedRequest: an SDK retry is the same write. A new call is a different write.
func TestRepeatedRequest(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		drop := &dropAnswers{}
		drop.times.Store(1)
		c := s3.New(o.Options(), func(so *s3.Options) {
			so.RetryMaxAttempts, so.HTTPClient = 3, drop
		})
		before := o.token
		if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: o.bucket, Key: aws.String("k"), Body: strings.NewReader("once")}); err != nil {
			t.Fatal(err)
		}
		info, err := o.guard.Stat(t.Context(), "k")
		if err != nil || info.Record.Number != before.Number() || info.Record.Sequence != 1 {
			t.Errorf("%+v, %v", info.Record, err)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		var outcomes []engine.Outcome
		for _, e := range o.events {
			outcomes = append(outcomes, e.Outcome)
		}
		if !slices.Equal(outcomes, []engine.Outcome{engine.Created, engine.AlreadyApplied}) {
			t.Errorf("%q", outcomes)
		}
	})
}

// dropAnswers is a client whose first answers get lost.
type dropAnswers struct{ times atomic.Int64 }

func (d *dropAnswers) Do(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultClient.Do(r)
	if err == nil && d.times.Add(-1) >= 0 {
		resp.Body.Close()
		return nil, io.ErrUnexpectedEOF
	}
	return resp, err
}

// TestLeaseLostInFlight: a write that landed while the gateway stopped is never called refused.
func TestLeaseLostInFlight(t *testing.T) {
	for _, call := range []string{"identified", ""} {
		w := localFixture(t)
		m := w.meddle()
		o := w.owner(t)
		m.around(func(ctx context.Context, put func() error) error {
			err := put()
			go func() { _ = o.gateway.Stop(t.Context(), engine.ErrLeaseLost) }()
			<-ctx.Done()
			if err == nil {
				err = ctx.Err()
			}
			return err
		})
		refused(t, o.send(call, "landed", s3.PutObjectInput{}), "InternalError", "outcome")
		o.holds("k", "landed")
		if err := o.send(call, "landed", s3.PutObjectInput{}); call == "" {
			refused(t, err, "InternalError", "may have been applied")
		} else if err != nil {
			t.Errorf("the retry: %v", err)
		}
		refused(t, o.send("another", "later", s3.PutObjectInput{}), "PreconditionFailed", "lease lost")
	}
}

// TestRetryAfterTakeover: the retry of a create that was applied succeeds, whoever owns the scope.
func TestRetryAfterTakeover(t *testing.T) {
	w := localFixture(t)
	o := w.owner(t)
	create := s3.PutObjectInput{IfNoneMatch: new("*")}
	must(t, o.send("commit", "old", create))
	newer := w.owner(t)
	must(t, o.send("commit", "old", create))
	must(t, newer.send("", "newer", s3.PutObjectInput{}))
	must(t, o.send("commit", "old", create))
	newer.holds("k", "newer")
	refused(t, o.send("another", "old", create), "PreconditionFailed", "stale")
}

// TestSwapLostAndSuperseded: nobody can tell whether the swap was applied, at any attempt.
func TestSwapLostAndSuperseded(t *testing.T) {
	w := localFixture(t)
	w.guard.Backoff = func(int) time.Duration { return 0 }
	m := w.meddle()
	o := w.owner(t)
	other := w.join(t, o)
	first, err := o.put("k", "first")
	must(t, err)
	m.around(func(_ context.Context, put func() error) error {
		if err := put(); err != nil {
			return err
		}
		if _, err := other.put("k", "superseded"); err != nil {
			t.Error(err)
		}
		return io.ErrUnexpectedEOF
	})
	for range 2 {
		refused(t, o.send("swap", "swapped", s3.PutObjectInput{IfMatch: first.ETag}), "InternalError", "outcome unknown")
	}
	o.holds("k", "superseded")
	if writes, _ := o.gateway.Refused(); len(writes) > 0 {
		t.Errorf("counted as refused: %v", writes)
	}
}

// behindProxy returns an exclusive scope on MinIO, whose owners refuse to wait and reach it through a proxy.
func behindProxy(t *testing.T) (*gatewayFixture, *faultproxy.Proxy) {
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, nil, true).exclusive(t, "")
	network := proxyTo(t, m.URL, nil)
	w.reach(t, m, network)
	w.guard.Backoff = func(int) time.Duration { return time.Millisecond }
	return w, network
}

func (o *owner) remove(key string) error {
	return ok(o.DeleteObject(o.t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: &key}))
}

// changesOfK are a program's calls. Each could be undone by a late request of the one before it.
var changesOfK = []struct {
	commit faultproxy.Rule
	do     func(o *owner) error
}{
	{commits[0], func(o *owner) error { return ok(o.put("k", "A")) }},
	{commits[1], func(o *owner) error { return o.remove("k") }},
	{commits[2], func(o *owner) error { return o.inOnePart("k", "B") }},
	{faultproxy.Rule{Method: http.MethodPut, Query: "tagging"}, func(o *owner) error {
		tags := &types.Tagging{TagSet: []types.Tag{{Key: new("a"), Value: new("b")}}}
		return ok(o.PutObjectTagging(o.t.Context(), &s3.PutObjectTaggingInput{Bucket: o.bucket, Key: new("k"), Tagging: tags}))
	}},
	{commits[0], func(o *owner) error { return ok(o.put("k", "A")) }},
}

// Whatever became of the first request of each call, the program's next call goes on at once. The
// owner's Session and the next owner wait, unless the store has answered with SlowDown.
func TestNoCallWaitsForAnEarlierRequest(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for text, waits := range map[string]error{"status=503": nil, "status=500": engine.ErrLeaseHeld, "reset": engine.ErrLeaseHeld, "drop-answer": engine.ErrLeaseHeld} {
		t.Run(text, func(t *testing.T) {
			fault, err := faultproxy.ParseFault(text)
			must(t, err)
			w, network := behindProxy(t)
			o := w.owner(t)
			for _, c := range changesOfK {
				at := c.commit
				at.Key = "k"
				at.Fault = fault
				network.Add(at)
				must(t, c.do(o))
			}
			o.holds("k", "A")
			if unused := network.Unused(); len(unused) > 0 {
				t.Fatalf("no request met\n%s", unused)
			}

			session, err := o.guard.ResumeSession(t.Context(), o.token, &engine.SessionOptions{LastSequence: 100})
			must(t, err)
			_, err = session.Delete(t.Context(), "k", nil)
			wantError(t, "the Session", err, waits)
			must(t, o.guard.Release(t.Context()))
			newer, err := w.issue()
			must(t, err)
			_, err = engine.New(w.store, &engine.Options{Profile: w.profile, NoWait: true}).Claim(t.Context(), newer, nil)
			wantError(t, "the next owner", err, waits)
		})
	}
}

// A lost request lands after the program's later calls, as it can on S3. The gateway still tells the
// truth about a call that is retried, and goes on writing the key.
func TestCallsAfterALateRequest(t *testing.T) {
	t.Parallel()
	w, network := behindProxy(t)
	w.store = faulty.Unlimited(w.store)
	w.guard.MaxAttempts = 1
	o := w.owner(t)
	// The store sees only the copy that SendDuplicates sends.
	lose := func(at faultproxy.Rule) {
		at.Key = "k"
		for _, at.Fault.Kind = range []faultproxy.Kind{faultproxy.DuplicateLater, faultproxy.Reset} {
			network.Add(at)
		}
	}
	create := s3.PutObjectInput{IfNoneMatch: new("*")}

	lose(commits[0])
	refused(t, o.send("first", "A", create), "InternalError", "outcome")
	must(t, o.send("second", "B", create))
	refused(t, o.send("first", "A", create), "InternalError", "may have been applied") // a 412 would say that it never lands
	must(t, o.remove("k"))
	must(t, ok(network.SendDuplicates(t.Context())))
	o.holds("k", "A")

	must(t, o.send("first", "A", create))
	must(t, o.send("second", "B", create)) // it is not applied again
	o.holds("k", "A")
	refused(t, o.send("third", "C", create), "PreconditionFailed", "exists")
	must(t, o.send("fourth", "D", s3.PutObjectInput{}))
	o.holds("k", "D")
}

func wantError(t *testing.T, who string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", who, got, want)
	}
}

// A counting store counts the requests that look at an object, and those that write one, apart from s3fence's own.
type counting struct {
	engine.Store
	heads, puts atomic.Int64
}

func (c *counting) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if !engine.IsOwn(key) {
		c.heads.Add(1)
	}
	return c.Store.Head(ctx, key, o)
}

func (c *counting) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if !engine.IsOwn(key) {
		c.puts.Add(1)
	}
	return c.Store.Put(ctx, key, r)
}

// TestRequestsOfSmallPuts: in a series of new keys, each takes one request, and a wrong guess
// costs one more and changes nothing else.
func TestRequestsOfSmallPuts(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		c := &counting{Store: w.store}
		w.store = c
		if _, err := w.owner(t).put("old", "0"); err != nil {
			t.Fatal(err)
		}
		o := w.owner(t)
		for _, tt := range []struct {
			key, body   string
			heads, puts int64
		}{
			{"a", "1", 1, 1}, {"b", "2", 0, 1}, {"c", "3", 0, 1},
			{"old", "4", 1, 2}, // not new
			{"d", "6", 1, 1}, {"e", "7", 0, 1},
			{"f", strings.Repeat("8", 300<<10), 1, 1}, // too large to be sent twice
		} {
			c.heads.Store(0)
			c.puts.Store(0)
			if _, err := o.put(tt.key, tt.body); err != nil {
				t.Fatal(err)
			}
			if heads, puts := c.heads.Load(), c.puts.Load(); heads != tt.heads || puts != tt.puts {
				t.Errorf("%s %.1s: %d HEAD and %d PUT, want %d and %d", tt.key, tt.body, heads, puts, tt.heads, tt.puts)
			}
			o.holds(tt.key, tt.body)
		}
	})
}

// TestStreamOvertaken: a body that was passed on can't be sent again, so the program must retry.
func TestStreamOvertaken(t *testing.T) {
	w := localFixture(t)
	other := w.owner(t)
	first := true
	w.store = beforeParts{w.store, func() {
		if first {
			first = false
			must(t, other.writes("a", "k"))
		}
	}}
	o, large := w.join(t, other), strings.Repeat("x", 9<<20)
	refused(t, o.send("large", large, s3.PutObjectInput{}), "SlowDown", "again")
	must(t, o.send("large", large, s3.PutObjectInput{}))
	o.holds("k", large)
}

// beforeParts calls do when an upload begins.
type beforeParts struct {
	engine.Store
	do func()
}

func (s beforeParts) CreateUpload(ctx context.Context, key string, r engine.UploadRequest) (engine.Upload, error) {
	s.do()
	return s.Store.CreateUpload(ctx, key, r)
}

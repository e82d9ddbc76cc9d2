package gateway_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// TestObjects: object operations work as they do without the gateway.
func TestObjects(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		ctx := t.Context()
		large := make([]byte, 17<<20)
		_, _ = rand.Read(large)
		if _, err := o.put("large", string(large)); err != nil {
			t.Fatal(err)
		}
		o.holds("large", string(large))
		for _, body := range []string{"", "small", "smaller", "small again"} {
			if _, err := o.put("dir/k", body); err != nil {
				t.Fatal(err)
			}
			o.holds("dir/k", body)
		}
		get, err := o.GetObject(ctx, &s3.GetObjectInput{Bucket: o.bucket, Key: aws.String("dir/k"), Range: aws.String("bytes=2-4")})
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(get.Body); string(b) != "all" || err != nil {
			t.Errorf("%q, %v", b, err)
		}
		if _, err := o.GetObject(ctx, &s3.GetObjectInput{Bucket: o.bucket, Key: aws.String("dir/k"), IfNoneMatch: get.ETag}); err == nil || !strings.Contains(err.Error(), "304") {
			t.Error(err)
		}
		if _, err := o.GetObject(ctx, &s3.GetObjectInput{Bucket: o.bucket, Key: aws.String("none")}); !errors.As(err, new(*types.NoSuchKey)) {
			t.Error(err)
		}
		// The program's own conditions.
		_, err = o.put("dir/k", "x", func(in *s3.PutObjectInput) { in.IfNoneMatch = aws.String("*") })
		refused(t, err, "PreconditionFailed", "")
		_, err = o.put("dir/k", "x", func(in *s3.PutObjectInput) { in.IfMatch = aws.String(`"0123"`) })
		refused(t, err, "PreconditionFailed", "")
		if _, err = o.put("dir/k", "matched", func(in *s3.PutObjectInput) { in.IfMatch = get.ETag }); err != nil {
			t.Error(err)
		}
		// A copy keeps the source's properties, but not its fence record.
		if _, err := o.put("meta", "m", func(in *s3.PutObjectInput) {
			in.Metadata, in.Tagging, in.ContentType = map[string]string{"a": "1"}, aws.String("t=1"), aws.String("text/css")
			in.ServerSideEncryption = types.ServerSideEncryptionAwsKms
		}); err != nil {
			t.Fatal(err)
		}
		if head, err := o.HeadObject(ctx, &s3.HeadObjectInput{Bucket: o.bucket, Key: aws.String("meta")}); err != nil || head.ServerSideEncryption != types.ServerSideEncryptionAwsKms {
			t.Errorf("%+v, %v", head, err)
		}
		if _, err := o.CopyObject(ctx, &s3.CopyObjectInput{Bucket: o.bucket, Key: aws.String("copy"), CopySource: aws.String(w.bucket + "/meta")}); err != nil {
			t.Fatal(err)
		}
		o.holds("copy", "m")
		head, err := o.HeadObject(ctx, &s3.HeadObjectInput{Bucket: o.bucket, Key: aws.String("copy")})
		if err != nil || head.Metadata["a"] != "1" || len(head.Metadata) != 1 || *head.ContentType != "text/css" {
			t.Errorf("%+v, %v", head, err)
		}
		tags, err := o.GetObjectTagging(ctx, &s3.GetObjectTaggingInput{Bucket: o.bucket, Key: aws.String("copy")})
		if err != nil || len(tags.TagSet) != 1 {
			t.Errorf("%+v, %v", tags, err)
		}
		// Deleted objects are not there.
		del, err := o.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: o.bucket, Delete: &types.Delete{Objects: []types.ObjectIdentifier{
			{Key: aws.String("copy")}, {Key: aws.String("dir/k")}, {Key: aws.String("never there")}, {Key: aws.String(".s3fence/x")},
		}}})
		if err != nil || len(del.Deleted) != 3 || len(del.Errors) != 1 || *del.Errors[0].Code != "AccessDenied" {
			t.Errorf("%+v, %v", del, err)
		}
		for _, key := range []string{"copy", "dir/k"} {
			if _, err := o.HeadObject(ctx, &s3.HeadObjectInput{Bucket: o.bucket, Key: &key}); !errors.As(err, new(*types.NotFound)) {
				t.Error(err)
			}
			if _, err := o.get(key); !errors.As(err, new(*types.NoSuchKey)) {
				t.Error(err)
			}
			if info, err := o.guard.Stat(ctx, key); !errors.Is(err, engine.ErrNotFound) {
				t.Errorf("%+v, %v", info.Record, err)
			}
		}
		if _, err := o.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: o.bucket, Key: aws.String("dir/k")}); err != nil {
			t.Error(err)
		}
	})
}

// TestStop: when the lease is lost, writes in progress end and later writes are refused.
func TestStop(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		r, pipe := io.Pipe()
		done := make(chan error, 1)
		go func() {
			_, err := o.PutObject(t.Context(), &s3.PutObjectInput{
				Bucket: o.bucket, Key: aws.String("k"), Body: struct{ io.Reader }{r}, ContentLength: aws.Int64(64 << 20),
			}, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware), func(o *s3.Options) {
				o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
			})
			done <- err
		}()
		sent := make(chan error, 1)
		go func() {
			_, err := pipe.Write(bytes.Repeat([]byte("x"), 20<<20))
			sent <- err
		}()
		select {
		case err := <-sent:
			if err != nil {
				t.Fatal(err)
			}
		case err := <-done:
			t.Fatal(err)
		}
		if err := o.gateway.Stop(t.Context(), fmt.Errorf("%w: not renewed in time", engine.ErrLeaseLost)); err != nil {
			t.Error(err)
		}
		go func() {
			for { // the program keeps sending
				if _, err := pipe.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		}()
		err := <-done
		r.Close()
		refused(t, err, "PreconditionFailed", "lease lost")
		_, err = o.put("k", "later")
		refused(t, err, "PreconditionFailed", "lease lost")
		if _, err := o.get("k"); !errors.As(err, new(*types.NoSuchKey)) {
			t.Error(err)
		}
	})
}

var dayFlag = flag.Bool("day", false, "serve for a simulated day: takes minutes")

// inProcess is an HTTP client that calls a handler: a simulated clock can't wait for a socket.
type inProcess struct{ http.Handler }

func (c inProcess) Do(r *http.Request) (*http.Response, error) {
	in := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.RequestURI(), r.Body)
	in.Host, in.Header, in.ContentLength = r.URL.Host, r.Header, r.ContentLength
	w := httptest.NewRecorder()
	c.ServeHTTP(w, in)
	return w.Result(), nil
}

// TestDay serves for a day on a simulated clock. A program writes two new keys each second,
// and also reads, lists, deletes, uploads in parts, abandons uploads and is refused. All that
// the gateway remembers has reached its bound by noon, except the parts of abandoned uploads
// (about 1 MiB a day, up to 65,536 parts). From then on its memory must be flat. The
// day begins and ends with a hand-over. Without -day it lasts for half a minute.
func TestDay(t *testing.T) {
	hours, keys := 1, 60
	if *dayFlag {
		hours, keys = 24, 7200
	}
	synctest.Test(t, func(t *testing.T) {
		w, requests, handOvers := localFixture(t), 0, 0
		start := func() *owner {
			o := w.unserved(t, func(o *gateway.Options) { o.Observe = func(gateway.Event) { requests++ } })
			o.url = "http://127.0.0.1"
			o.Client = s3.New(o.client(o.key).Options(), func(c *s3.Options) { c.HTTPClient = inProcess{o.gateway} })
			return o
		}
		var o *owner
		relieve := func(key string) {
			former := o
			w.handOver(t, key, func() error { return former.inOnePart(key, key) }, func() { o = start() })
			o.holds(key, key)
			refused(t, former.writes("late"), "PreconditionFailed", "stale")
			handOvers++
		}
		w.exclusive(t, "").holding()
		o = start()
		relieve("dawn")
		var morning, most uint64
		goroutines := 0
		for hour := 1; hour <= hours; hour++ {
			for i := range keys {
				time.Sleep(time.Second / 2)
				if err := o.work(fmt.Sprintf("%02d/%03d/", hour, i/10), i); err != nil {
					t.Fatal(err)
				}
			}
			runtime.GC()
			runtime.GC() // the second empties the pools
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			n := runtime.NumGoroutine()
			t.Logf("hour %2d: %6d requests, %4.1f MiB of heap, %d goroutines", hour, requests, float64(m.HeapAlloc)/(1<<20), n)
			if most = max(most, m.HeapAlloc); hour <= 12 {
				morning, goroutines = max(morning, m.HeapAlloc), max(goroutines, n)
			} else if m.HeapAlloc > morning+morning/10 || n > goroutines {
				t.Errorf("hour %d: more than in the morning, which had up to %d bytes and %d goroutines", hour, morning, goroutines)
			}
		}
		relieve("midnight")
		t.Logf("%d requests, %d hand-overs, at most %.1f MiB of heap", requests, handOvers, float64(most)/(1<<20))
	})
}

// work writes the i-th key of an hour, and now and then does something else.
func (o *owner) work(folder string, i int) error {
	ctx, key := o.t.Context(), fmt.Sprint(folder, i)
	_, err := o.put(key, key)
	if err != nil {
		return err
	}
	switch i % 20 {
	case 0:
		o.holds(key, key)
	case 1:
		_, err = o.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: o.bucket, Key: &key})
	case 2:
		err = o.inOnePart(key, "in a part")
	case 3, 4, 5:
		o.begin(key)
	case 6:
		if _, err := o.put(key, "again", func(in *s3.PutObjectInput) { in.IfNoneMatch = new("*") }); err == nil || !strings.Contains(err.Error(), "PreconditionFailed") {
			return fmt.Errorf("%s was not refused: %w", key, err)
		}
	case 7:
		_, err = o.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: o.bucket, Prefix: &folder})
	}
	return err
}

// TestExclusive: five equal runs over existing output, then a former owner.
func TestExclusive(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		w.plain(t, "out/part", "unfenced")
		w.plain(t, "input", "unfenced")
		w.exclusive(t, "out/")
		var former, o *owner
		for range 5 {
			former, o = o, w.owner(t)
			_, err := o.deleteAll("out", "out/part", "out/_SUCCESS", "never")
			must(t, err)
			for l, err := range w.store.List(t.Context(), engine.ListOptions{Prefix: "out/"}) {
				t.Fatalf("after the deletes: %+v, %v", l, err)
			}
			for _, key := range []string{"out/part", "out/_SUCCESS", "out/_SUCCESS", "out/_SUCCESS"} {
				if out, err := o.put(key, ""); err != nil || w.profile != nil && *out.ETag != `"d41d8cd98f00b204e9800998ecf8427e"` {
					t.Fatalf("%+v, %v", out, err)
				}
			}
			must(t, o.guard.Release(t.Context()))
		}
		for _, key := range []string{"out/new", "-out/part"} {
			refused(t, former.writes(key), "PreconditionFailed", "with 5")
		}
		for _, key := range []string{"input", "-input", "output"} {
			refused(t, o.writes(key), "AccessDenied", "owns only")
		}
		o.holds("input", "unfenced")
	})
}

// TestExclusiveGateways: the order of requests counts, and not how many each gateway has seen.
func TestExclusiveGateways(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		w.exclusive(t, "")
		sharesToken(t, w)
	})
	w := minioFixture(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "")
	o := w.owner(t)
	up := o.begin("k")
	part := up.part(1, "uploaded")
	must(t, o.writes("k", "-k", "k"))
	// The ETag is Python's: the MD5 of the part's MD5.
	if out, err := up.complete(part); err != nil || *out.ETag != `"e477d51a6901295e51c52b9979b9dbaf-1"` {
		t.Errorf("%+v, %v", out, err)
	}
	o.holds("k", "uploaded")
}

// TestSixteenGateways: they all start at once, and none waits or is refused.
func TestSixteenGateways(t *testing.T) { synctest.Test(t, sixteenGateways) }

func sixteenGateways(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	owners := []*owner{w.inBubble(t)}
	w.token = owners[0].token
	for range 15 {
		owners = append(owners, w.inBubble(t))
	}
	var all errgroup.Group
	for i, o := range owners {
		task := fmt.Sprint("task-", i)
		all.Go(func() error {
			return errors.Join(o.writes(task), o.writes("heartbeat"), o.inOnePart("out/"+task, task), o.writes("-"+task), o.guard.Release(t.Context()))
		})
	}
	must(t, all.Wait())
	var keys []string
	for l, err := range w.store.List(t.Context(), engine.ListOptions{}) {
		if must(t, err); !engine.IsOwn(l.Key) {
			keys = append(keys, l.Key)
		}
	}
	if len(keys) != 17 {
		t.Errorf("%q, want the heartbeat and 16 results", keys)
	}
}

// TestExclusiveCreateLost: the create was applied, and then replaced through another gateway.
func TestExclusiveCreateLost(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	other := w.owner(t)
	m := w.meddle()
	o := w.join(t, other)
	must(t, o.writes("a", "b", "c"))
	m.around(func(_ context.Context, put func() error) error {
		return errors.Join(put(), other.writes("-k", "k"), io.ErrUnexpectedEOF)
	})
	for range 2 {
		refused(t, o.send("lock", "mine", s3.PutObjectInput{IfNoneMatch: new("*")}), "InternalError", "outcome")
	}
}

// TestBucketsForReading: they can be read, listed and copied from, and nothing else.
func TestBucketsForReading(t *testing.T) {
	w := localFixture(t)
	open := func(_ context.Context, name string) (gateway.Bucket, error) {
		s := front.Unseal(w.issuer.Store(name))
		return gateway.Bucket{Guard: engine.New(s, nil), Forward: gateway.FromStore(s)}, nil
	}
	o := w.owner(t, func(o *gateway.Options) {
		named, _ := open(t.Context(), "named")
		named.ReadOnly = true
		o.Buckets["named"], o.OtherBucket, o.AllowBucketChanges = named, open, true
	})
	for _, name := range []string{"named", "other"} {
		(&gatewayFixture{store: front.Unseal(w.issuer.Store(name))}).plain(t, "in/k", name)
		reader := &owner{Client: o.Client, t: t, bucket: &name}
		reader.holds("in/k", name)
		// DuckDB names the bucket in the host.
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, o.url+"/in/k", nil)
		must(t, err)
		if r.Host = name + ".localhost"; o.do(t, r).ContentLength != int64(len(name)) {
			t.Errorf("%s is not served", r.Host)
		}
		list, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &name, Delimiter: new("/")})
		if err != nil || len(list.CommonPrefixes) != 1 {
			t.Errorf("%+v, %v", list, err)
		}
		_, err = o.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: &name, CopySource: new(name + "/in/k")})
		must(t, err)
		o.holds(name, name)
		_, batch := reader.deleteAll("in/k")
		_, change := o.DeleteBucketPolicy(t.Context(), &s3.DeleteBucketPolicyInput{Bucket: &name})
		for _, err := range []error{reader.writes("in/k"), reader.writes("-in/k"), reader.inOnePart("in/k", "x"), batch, change} {
			refused(t, err, "AccessDenied", "let the gateway guard this location")
		}
		reader.holds("in/k", name)
	}
}

func TestLookupKey(t *testing.T) {
	rotated := gateway.Key{Access: "ROTATED", Secret: "secret", Session: "session"}
	o := localFixture(t).owner(t, func(o *gateway.Options) {
		o.LookupKey = func(_ context.Context, access string) (gateway.Key, bool) { return rotated, access == rotated.Access }
	})
	o.Client = o.client(rotated)
	must(t, o.writes("k"))
	o.Client = o.client(gateway.Key{Access: rotated.Access, Secret: "other", Session: rotated.Session})
	refused(t, o.writes("k"), "SignatureDoesNotMatch", "")
	o.Client = o.client(gateway.NewKey())
	refused(t, o.writes("k"), "InvalidAccessKeyId", "")
}

// TestSmallAfterLargeDeleted: the gateway knows all that the key has held, so nothing waits.
func TestSmallAfterLargeDeleted(t *testing.T) {
	o := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true).owner(t)
	large := strings.Repeat("x", 9<<20)
	_, err := o.put("put", large)
	must(t, err)
	must(t, o.inOnePart("uploaded", large))
	must(t, o.writes("-put", "put", "-uploaded", "uploaded"))
}

// The policies from s3fence policy allow everything a gateway does, including a staged upload,
// and no staged data remains.
func TestPolicyAllowsGateway(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for name, prefix := range map[string]string{"a prefix": "reports/", "the whole bucket": ""} {
		t.Run(name, func(t *testing.T) {
			w := minioFixture(t, m, openLocal(t), false)
			c := policy.Config{Bucket: w.bucket, Prefix: prefix, Scopes: []string{"scope"}, Admins: []string{"arn:aws:iam::111122223333:role/admin"}}
			docs, _, err := policy.Documents(c, policy.Bucket)
			if err != nil {
				t.Fatal(err)
			}
			// The writer's own policy, in MinIO's dialect. For a whole bucket it would allow
			// less there.
			may := []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]}]}`)
			if prefix != "" {
				c.Dialect = policy.MinIO
				own, _, err := policy.Documents(c, policy.Writer)
				if err != nil {
					t.Fatal(err)
				}
				if may, err = own[0].MarshalJSON(); err != nil {
					t.Fatal(err)
				}
			}
			role, err := miniocreds.NewSTSAssumeRole(m.URL, miniocreds.STSAssumeRoleOptions{AccessKey: m.AccessKey, SecretKey: m.SecretKey, Policy: string(may), DurationSeconds: 3600})
			if err != nil {
				t.Fatal(err)
			}
			v, err := role.GetWithContext(&miniocreds.CredContext{Client: http.DefaultClient})
			if err != nil {
				t.Fatal(err)
			}
			p := policytest.NewProxy(t, m.URL, nil, docs[0].JSON())
			client := serverstest.S3Client(serverstest.At(m, p.URL))
			o := client.Options()
			o.Credentials = credentials.NewStaticCredentialsProvider(v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
			client = s3.New(o)
			w.store, w.forward = front.Unseal(s3store.New(client, w.bucket, nil)), s3store.NewForwarder(client, w.bucket, nil)

			program := w.owner(t, func(o *gateway.Options) { o.Scopes[0].Prefix = prefix })
			large := strings.Repeat("large ", 2<<20)
			for range 2 {
				if _, err := program.put("reports/small", "small"); err != nil {
					t.Error(err)
				}
				up := program.begin("reports/large")
				if _, err := up.complete(up.part(1, large), up.part(2, "end")); err != nil {
					t.Error(err)
				}
			}
			program.holds("reports/large", large+"end")
			if _, err := program.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: &w.bucket, Key: aws.String("reports/copy"), CopySource: aws.String(w.bucket + "/reports/large")}); err != nil {
				t.Error(err)
			}
			program.holds("reports/copy", large+"end")
			if _, err := program.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &w.bucket, Key: aws.String("reports/copy")}); err != nil {
				t.Error(err)
			}
			if out, err := program.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &w.bucket, Prefix: aws.String("reports/")}); err != nil || len(out.Contents) != 2 {
				t.Errorf("%+v, %v", out, err)
			}
			if d := p.Denied(); len(d) > 0 {
				t.Errorf("denied: %q", d)
			}
			staged := engine.RootKey("", "staging/")
			if out, err := serverstest.S3Client(m).ListObjectsV2(context.Background(), &s3.ListObjectsV2Input{Bucket: &w.bucket, Prefix: &staged}); err != nil || len(out.Contents) > 0 {
				t.Errorf("left: %+v, %v", out.Contents, err)
			}
			if asked := strings.Join(p.Actions(), " "); !strings.Contains(asked, "s3:DeleteObject") {
				t.Errorf("nothing staged was deleted: %s", asked)
			}
		})
	}
}

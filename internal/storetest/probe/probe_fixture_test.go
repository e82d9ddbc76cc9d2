package probe_test

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// latency is how long a liar takes for each request. Its tests run on the clock of
// testing/synctest, which advances only while all goroutines wait. A timed check
// therefore ends after a fixed number of requests.
const latency = time.Millisecond

// A liar is an in-memory bucket that is honest except for its configured lies.
type liar struct {
	mems3.Stub // nil: what the probe does not call
	lies

	mu      sync.Mutex
	objects map[string]stored
	writes  int
}

// lies are what real stores were seen to do.
type lies struct {
	// gap is the delay between checking the condition and writing.
	gap time.Duration
	// ignore accepts conditions without checking them.
	ignore bool
	// unsupported answers 501 to a write with a condition.
	unsupported bool
	// ifMatchCreates lets If-Match pass on a missing key.
	ifMatchCreates bool
	// give is the ETag form that it returns, and take the forms that it accepts.
	give, take form
	// tornHead and tornGet answer the ETag of the newest write with the
	// metadata, or the bytes, of the one before.
	tornHead, tornGet bool
	merge, drop       bool
	// stale answers reads with the write before the newest, for a while.
	stale time.Duration
	// half writes the body, and then refuses.
	half bool
	// short truncates metadata values.
	short int
	// refuseLong refuses metadata over this many bytes.
	refuseLong int
	// lateTaken accepts a write that is past its limit.
	lateTaken bool
	// lateCreates and lateDeletes accept only these past their limit.
	lateCreates, lateDeletes bool
	// lateWritten refuses a write that is past its limit, but applies it anyway.
	lateWritten bool
	// limitIgnores accepts requests with a limit whatever their condition.
	limitIgnores bool
	// limitDrops loses the metadata of requests with a limit.
	limitDrops bool
	// date is the clock for its dates, but not for its limits. Default: one clock for both.
	date func() time.Time
	// undated PUTs have no date in their answers.
	undated bool
	// sums are ETags that repeat and are not MD5.
	sums bool
	// fails is returned for every write after the n-th.
	fails error
	after int
}

type form int

const (
	any_ form = iota
	quotedOnly
	unquotedOnly
)

type stored struct {
	obj  engine.Object
	body string
	prev *stored
	at   time.Time
}

func newLiar(l lies) *liar { return &liar{lies: l, objects: map[string]stored{}} }

// now returns the time that its answers report.
func (l *liar) now() time.Time {
	if l.date != nil {
		return l.date()
	}
	return time.Now().UTC().Truncate(time.Second)
}

func (l *liar) URL(key string) string { return "s3://liar/" + key }

func (l *liar) Settings(context.Context) (engine.Settings, error) {
	return engine.Settings{Versioning: engine.VersioningOff}, nil
}

func (l *liar) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(func(engine.Listed, error) bool) {}
}

func (l *liar) find(key string) (stored, error) {
	o, ok := l.objects[key]
	if ok && l.stale > 0 && o.prev != nil && time.Since(o.at) < l.stale {
		o = *o.prev
	}
	if !ok {
		return o, fmt.Errorf("%s: %w", key, engine.ErrNotFound)
	}
	o.obj.Metadata = maps.Clone(o.obj.Metadata)
	return o, nil
}

func (l *liar) Head(ctx context.Context, key string, _ engine.HeadOptions) (engine.Object, error) {
	if err := ctx.Err(); err != nil {
		return engine.Object{}, err
	}
	time.Sleep(latency)
	l.mu.Lock()
	defer l.mu.Unlock()
	o, err := l.find(key)
	if l.tornHead && o.prev != nil && l.writes%7 == 0 {
		o.obj.Metadata = o.prev.obj.Metadata
	}
	o.obj.Date = l.now()
	return o.obj, err
}

func (l *liar) Get(ctx context.Context, key string, _ engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if err := ctx.Err(); err != nil {
		return engine.Object{}, nil, err
	}
	time.Sleep(latency)
	l.mu.Lock()
	defer l.mu.Unlock()
	o, err := l.find(key)
	if err != nil {
		return engine.Object{}, nil, err
	}
	if l.tornGet && o.prev != nil && l.writes%7 == 0 {
		o.body = o.prev.body
	}
	return o.obj, io.NopCloser(strings.NewReader(o.body)), nil
}

func (l *liar) holds(key string, c engine.Condition) error {
	o, ok := l.objects[key]
	quoted := strings.HasPrefix(c.ETag(), `"`)
	switch limited := !c.Limit().IsZero(); {
	case l.ignore, l.limitIgnores && limited:
	case c.Limit().Check(time.Now()) != nil && !l.lateTaken && (!l.lateCreates || !c.Absent()):
		return c.Limit().Check(time.Now())
	case l.unsupported:
		return engine.ErrUnsupported
	case c.Absent() && ok:
		return engine.ErrPreconditionFailed
	case c.Absent():
	case !ok && l.ifMatchCreates:
	case !ok:
		return engine.ErrNotFound
	case l.take == quotedOnly && !quoted, l.take == unquotedOnly && quoted,
		strings.Trim(c.ETag(), `"`) != strings.Trim(o.obj.ETag, `"`):
		return engine.ErrPreconditionFailed
	}
	return nil
}

func (l *liar) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := errors.Join(req.Condition.Check(), ctx.Err()); err != nil {
		return engine.PutResult{}, err
	}
	body, err := io.ReadAll(req.Body.Reader())
	if err != nil {
		return engine.PutResult{}, err
	}
	if req.SSE != "" {
		return engine.PutResult{}, engine.ErrUnsupported
	}
	long := 0
	for k, v := range req.Headers.Metadata {
		long += len("x-amz-meta-"+k) + len(v)
	}
	if l.refuseLong > 0 && long > l.refuseLong {
		return engine.PutResult{}, engine.ErrRejected
	}
	time.Sleep(latency)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writes++; l.fails != nil && l.writes > l.after {
		return engine.PutResult{}, l.fails
	}
	if err := l.holds(key, req.Condition); err != nil {
		if o, ok := l.objects[key]; ok && (l.half || l.lateWritten && errors.Is(err, engine.ErrExpired)) {
			o.body = string(body)
			l.objects[key] = o
		}
		return engine.PutResult{}, fmt.Errorf("%s: %w", key, err)
	}
	if l.gap > 0 {
		l.mu.Unlock()
		time.Sleep(l.gap)
		l.mu.Lock()
	}
	old, had := l.objects[key]
	old.prev = nil
	sum := md5.Sum(body)
	if l.sums {
		sum = md5.Sum(append(body, "salt"...))
	}
	etag := hex.EncodeToString(sum[:])
	if l.give != unquotedOnly {
		etag = `"` + etag + `"`
	}
	o := stored{obj: engine.Object{ETag: etag, Size: int64(len(body)), Headers: req.Headers}, body: string(body), at: time.Now()}
	o.obj.Metadata = map[string]string{}
	if l.merge {
		maps.Copy(o.obj.Metadata, old.obj.Metadata)
	}
	for k, v := range req.Headers.Metadata {
		if l.short > 0 {
			v = v[:min(len(v), l.short)]
		}
		if !l.drop && (!l.limitDrops || req.Condition.Limit().IsZero()) {
			o.obj.Metadata[k] = v
		}
	}
	if had {
		o.prev = &old
	}
	l.objects[key] = o
	if l.undated {
		return engine.PutResult{ETag: etag}, nil
	}
	return engine.PutResult{ETag: etag, Date: l.now()}, nil
}

func (l *liar) remove(_ context.Context, key string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.objects, key)
	return nil
}

func (l *liar) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	if err := req.Limit.Check(time.Now()); err != nil && !l.lateTaken && !l.lateDeletes {
		return engine.PutResult{}, err
	}
	return engine.PutResult{Date: l.now()}, l.remove(ctx, key)
}

// full asks for full runs, printed as the tables of docs/reference/stores.md.
var full = os.Getenv("S3FENCE_PROBE") == "full"

func show(t *testing.T, r probe.Report) {
	t.Helper()
	var b strings.Builder
	for _, c := range r.Checks {
		if full {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", c.Property, c.Verdict, c.Got)
		} else {
			fmt.Fprintf(&b, "%-8s %-26s %5d ms  %s\n", c.Verdict, c.Property, c.Duration.Milliseconds(), c.Got)
		}
	}
	t.Logf("%s in %d ms, limits %v, ETags %v unique %v\n%s", r.Verdict, r.Duration.Milliseconds(), r.Limits, r.ETagKinds, r.UniqueETags, &b)
}

// bubble runs a test of a liar on the clock of testing/synctest.
func bubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, test)
	})
}

// A queueing store lets one write per second through, to all keys together.
type queueing struct {
	*liar
	turn chan struct{}
}

func (q queueing) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	time.Sleep(time.Second)
	return q.liar.Put(ctx, key, req)
}

const (
	readLock       = "s3:GetBucketObjectLockConfiguration"
	readVersioning = "s3:GetBucketVersioning"
	listVersions   = "s3:ListBucketVersions"
)

// without is a client that is denied actions.
func without(t *testing.T, bucket string, actions ...string) *s3.Client {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	p := policytest.NewProxy(t, m.URL, nil, fmt.Appendf(nil,
		`{"Version":"2012-10-17","Statement":[{"Sid":"Deny","Effect":"Deny","Principal":"*","Action":["%s"],"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%s/*"]}]}`,
		strings.Join(actions, `","`), bucket, bucket))
	return serverstest.S3Client(serverstest.At(m, p.URL))
}

// bucket creates a bucket, with or without versioning.
func bucket(t *testing.T, c *s3.Client, versions ...types.BucketVersioningStatus) string {
	t.Helper()
	name := serverstest.Name(t)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name}); err != nil {
		t.Fatal(err)
	}
	for _, v := range versions {
		if _, err := c.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
			Bucket: &name, VersioningConfiguration: &types.VersioningConfiguration{Status: v},
		}); err != nil {
			t.Fatal(err)
		}
	}
	return name
}

func run(t *testing.T, c *s3.Client, bucket string, opts *probe.Options) probe.Report {
	t.Helper()
	r, err := probe.Run(t.Context(), probe.Target{Store: front.Unseal(s3store.New(c, bucket, nil)), S3: c, Bucket: bucket}, opts)
	show(t, r)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// mustBeEmpty fails if anything is left in the bucket: objects, versions,
// delete markers, uploads.
func mustBeEmpty(t *testing.T, c *s3.Client, bucket string) {
	t.Helper()
	out, err := c.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &bucket})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(out.Versions) + len(out.DeleteMarkers); n > 0 {
		t.Errorf("%d versions are left, the first: %v", n, out.Versions)
	}
	ups, err := c.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: &bucket})
	if err != nil {
		t.Fatal(err)
	}
	if len(ups.Uploads) > 0 {
		t.Errorf("%d uploads are left", len(ups.Uploads))
	}
}

func got(r probe.Report, property string) probe.Check {
	for _, c := range r.Checks {
		if c.Property == property {
			return c
		}
	}
	return probe.Check{}
}

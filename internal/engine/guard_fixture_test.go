package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// contested is a store that behaves like AWS. An older owner writes its object a given number
// of times while the newer owner's upload sends its parts.
type contested struct {
	*mems3.Store
	g          *engine.Guard
	wrote      atomic.Int64
	times      int64
	old, newer engine.Token
	begun      atomic.Bool
}

func newContested(t *testing.T, times int64, key string) *contested {
	t.Helper()
	c := &contested{Store: mems3.New(), times: times}
	c.ConflictsAfterChange = true
	c.Bucket = engine.Settings{Versioning: engine.VersioningOff, UniqueETags: true}
	c.g = engine.New(c.Store, &engine.Options{Backoff: func(int) time.Duration { return 0 }})
	c.old, c.newer = contender(t, 1), contender(t, 2)
	write := func() error {
		n := c.wrote.Add(1)
		_, err := c.g.Put(context.Background(), c.old, key, engine.Bytes([]byte(fmt.Sprint("old ", n))), &engine.PutOptions{Sequence: n})
		return err
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	c.Before = func(op, at string) error {
		switch {
		case at != key:
		case op == "create-upload":
			c.begun.Store(true)
		case (op == "upload-part" || op == "copy-part") && c.wrote.Load() <= c.times && c.begun.CompareAndSwap(true, false):
			if err := write(); err != nil {
				t.Error(err)
			}
		}
		return nil
	}
	return c
}

// contender returns a token for the scope of these tests.
func contender(t *testing.T, number int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(engine.IssuerID{1, 2, 3, 4, 5, 6, 7, 8}, "contested", number)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// leftovers returns the remaining staged objects and uploads.
func (c *contested) leftovers(t *testing.T) (left []string) {
	t.Helper()
	for l, err := range c.List(t.Context(), engine.ListOptions{Prefix: engine.OwnPrefix}) {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, l.Key)
	}
	for u, err := range c.Uploads(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, u.Key+" "+u.ID)
	}
	return left
}

func mustAdopt(t *testing.T, g *engine.Guard, n int64, key string, opts *engine.AdoptOptions) engine.Result {
	t.Helper()
	res, err := g.Adopt(t.Context(), token(t, n), key, opts)
	if err != nil {
		t.Fatalf("adopt %d: %v", n, err)
	}
	return res
}

func noUploads(t *testing.T, m *mems3.Store) {
	t.Helper()
	for up, err := range m.Uploads(t.Context(), "") {
		t.Errorf("upload %+v is left, %v", up, err)
	}
}

func mustDelete(t *testing.T, g *engine.Guard, n int64, key string, opts *engine.DeleteOptions) engine.Result {
	t.Helper()
	res, err := g.Delete(t.Context(), token(t, n), key, opts)
	if err != nil {
		t.Fatalf("delete %d: %v", n, err)
	}
	return res
}

const halfASecond = time.Second / 2

// A delayer keeps the next request for a key from the store, and gives no answer.
type delayer struct {
	*mems3.Store
	key  string
	held []func() error
}

func (d *delayer) hold(key string, deliver func() error) bool {
	if key != d.key {
		return false
	}
	d.key, d.held = "", append(d.held, deliver)
	return true
}

func (d *delayer) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	b, _ := io.ReadAll(req.Body.Reader())
	req.Body = engine.Bytes(b)
	if d.hold(key, func() error { _, err := d.Store.Put(context.Background(), key, req); return err }) {
		return engine.PutResult{}, errNoAnswer
	}
	return d.Store.Put(ctx, key, req)
}

func (d *delayer) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	if d.hold(key, func() error { _, err := d.Store.DeleteWithin(context.Background(), key, req); return err }) {
		return engine.PutResult{}, errNoAnswer
	}
	return d.Store.DeleteWithin(ctx, key, req)
}

// mapMemory is a Memory that outlives Guards, and fails when told to.
type mapMemory struct {
	m                map[string]engine.Remembered
	recall, remember error
}

func (m *mapMemory) Recall(key string) (engine.Remembered, error) { return m.m[key], m.recall }

func (m *mapMemory) Remember(key string, r engine.Remembered) error {
	if m.remember == nil {
		m.m[key] = r
	}
	return m.remember
}

var siteFence = engine.ScopeFenceKey("", "site")

// directAndStaged runs f on a store that completes an upload after a change, and on one that does not.
// It runs each with and without idempotent completions and aborts.
func directAndStaged(t *testing.T, f func(e *exclusiveFixture, staged bool)) {
	for name, staged := range map[string]bool{"direct": false, "staged": true} {
		for suffix, idempotent := range map[string]bool{"": false, ",idempotent": true} {
			t.Run(name+suffix, func(t *testing.T) {
				withExclusiveFixture(t, func(e *exclusiveFixture) {
					e.store.SmallParts, e.store.Bucket.CompletesAfterChange = true, !staged
					e.store.IdempotentUploads = idempotent
					f(e, staged)
				})
			})
		}
	}
}

func testProfile() engine.Profile {
	return engine.Profile{
		Endpoint: "127.0.0.1:9000", Bucket: "mem", Pass: true, Limits: []string{"multipart-if-match"},
		ETagKinds:   map[string]engine.ETagKind{"none": engine.ETagRepeatable, "aws:kms": engine.ETagUnique},
		TimeLimited: true,
		Probe:       1, Quick: true, Proven: time.Date(2026, 12, 2, 3, 4, 5, 0, time.UTC), WriteID: engine.WriteID{15: 7},
	}
}

func profileToken(t *testing.T, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(engine.IssuerID{1}, engine.ProfileScope, n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

var (
	errLost = errors.New("connection reset by peer")
	kms     = &engine.PutOptions{SSE: "aws:kms"}
)

// newGuard returns a Guard that does not wait between attempts.
func newGuard(s engine.Store) *engine.Guard {
	return engine.New(s, &engine.Options{
		Backoff:   func(int) time.Duration { return 0 },
		RootStore: mems3.New(), // keeps its requests out of counts and faults
	})
}

func mustPut(t *testing.T, g *engine.Guard, n int64, key, body string, opts *engine.PutOptions) engine.Result {
	t.Helper()
	res, err := g.Put(t.Context(), token(t, n), key, engine.Bytes([]byte(body)), opts)
	if err != nil {
		t.Fatalf("put %d: %v", n, err)
	}
	return res
}

func wantRefusal(t *testing.T, err error, reason engine.Reason) *engine.Refusal {
	t.Helper()
	var r *engine.Refusal
	if !errors.As(err, &r) || r.Reason != reason || !errors.Is(err, reason) || engine.ReasonOf(err) != reason {
		t.Fatalf("got %v, want a refusal for %s", err, reason)
	}
	return r
}

// once returns a hook that answers err to the n-th request of kind op.
func once(op string, n int, err error) func(string, string) error {
	var seen atomic.Int64
	return func(o, _ string) error {
		if o == op && seen.Add(1) == int64(n) {
			return err
		}
		return nil
	}
}

func always(op string, err error) func(string, string) error {
	return func(o, _ string) error {
		if o == op {
			return err
		}
		return nil
	}
}

const testScope = "nightly/report"

// claiming returns a Guard whose scope fences are in m too.
func claiming(m engine.Store, age time.Duration) *engine.Guard {
	return engine.New(m, &engine.Options{Backoff: func(int) time.Duration { return 0 }, FenceMaxAge: age})
}

func mustClaim(t *testing.T, g *engine.Guard, n int64) engine.Result {
	t.Helper()
	res, err := g.Claim(t.Context(), token(t, n), nil)
	if err != nil {
		t.Fatalf("claim %d: %v", n, err)
	}
	return res
}

const mib = 1 << 20

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }

// stamped returns a body with a new stamp, and the options that name the stamp.
func stamped() (string, *engine.PutOptions) {
	stamp := new(engine.Stamp)
	return "OK " + stamp.String(), &engine.PutOptions{Stamp: stamp}
}

func tryPut(t *testing.T, g *engine.Guard, n int64, key, body string, opts *engine.PutOptions) error {
	_, err := g.Put(t.Context(), token(t, n), key, engine.Bytes([]byte(body)), opts)
	return err
}

var (
	testIssuer  = engine.IssuerID{0x8c, 0x1d, 0x0f, 0x2a, 0xb6, 0x4e, 0x97, 0xd3}
	testWriteID = engine.WriteID{15: 7}
)

func token(t testing.TB, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(testIssuer, "nightly/report", n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// limitedGuard is a Guard over a store that is proven to refuse late requests.
func limitedGuard(s engine.Store) *engine.Guard {
	p := testProfile()
	p.UniqueETags, p.TimeLimited, p.Limits = false, true, nil
	return engine.New(s, &engine.Options{
		Profile:   func(context.Context) (engine.Profile, error) { return p, nil },
		RootStore: mems3.New(),
	})
}

func last(s *mems3.Store) engine.Condition { return s.Conditions[len(s.Conditions)-1] }

// A laggard answers the requests that commit a key after a delay, unless they are cancelled.
type laggard struct {
	*mems3.Store
	key   string
	delay time.Duration
}

func (l *laggard) answer(ctx context.Context, key string, res engine.PutResult, err error) (engine.PutResult, error) {
	if key != l.key {
		return res, err
	}
	select {
	case <-time.After(l.delay):
		return res, err
	case <-ctx.Done():
		return engine.PutResult{}, ctx.Err()
	}
}

func (l *laggard) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	res, err := l.Store.Put(ctx, key, req)
	return l.answer(ctx, key, res, err)
}

func (l *laggard) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	res, err := l.Store.DeleteWithin(ctx, key, req)
	return l.answer(ctx, key, res, err)
}

func (l *laggard) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	res, err := l.Store.CompleteUpload(ctx, up, req)
	return l.answer(ctx, up.Key, res, err)
}

// nothing is never read.
type nothing struct{}

func (nothing) ReadAt([]byte, int64) (int, error) { return 0, errors.New("it was read") }

// recordOf returns the record that a word stands for: 5 is token 5, 5b another write of it, and x5
// and y5 come from other counters.
func recordOf(t *testing.T, word string) engine.Record {
	n, err := strconv.ParseInt(strings.Trim(word, "xyb"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	tok := token(t, n)
	r := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: n, Sequence: 1, WriteID: engine.WriteID{word[len(word)-1]}, State: engine.Live}
	if word[0] >= 'x' {
		r.Issuer[0] = word[0]
	}
	return r
}

// tampered is a store whose answers to Head and Settings a test may change.
type tampered struct {
	*mems3.Store
	head     func(engine.HeadOptions, *engine.Object) error
	settings func() error
}

func (s *tampered) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	if err == nil && s.head != nil {
		err = s.head(o, &obj)
	}
	return obj, err
}

func (s *tampered) Settings(ctx context.Context) (engine.Settings, error) {
	if s.settings != nil {
		return s.Bucket, s.settings()
	}
	return s.Store.Settings(ctx)
}

// remembering returns a Guard with this memory that does not wait between attempts.
func remembering(s engine.Store, m engine.Memory) *engine.Guard {
	return engine.New(s, &engine.Options{Memory: m, Backoff: func(int) time.Duration { return 0 }, RootStore: mems3.New()})
}

// told names the result of a write in one word.
func told(res engine.Result, err error) string {
	if err != nil {
		word, _ := engine.Explain(err)
		return word
	}
	return string(res.Outcome)
}

// errorOf returns the error of a call, without its result.
func errorOf[T any](_ T, err error) error { return err }

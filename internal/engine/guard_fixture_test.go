package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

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
	// tokenOf returns the token of the n-th older write. By default that is always old.
	tokenOf func(n int64) engine.Token
}

func newContested(t *testing.T, times int64, key string) *contested {
	t.Helper()
	c := &contested{Store: mems3.New(), times: times}
	c.ConflictsAfterChange = true
	c.UniqueETags = true
	c.g = newGuard(c.Store)
	c.old, c.newer = token(t, 1), token(t, 2)
	c.tokenOf = func(int64) engine.Token { return c.old }
	write := func() error {
		n := c.wrote.Add(1)
		_, err := c.g.Put(context.Background(), c.tokenOf(n), key, engine.Bytes([]byte(fmt.Sprint("old ", n))), &engine.PutOptions{Sequence: n})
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
	res, err := g.Adopt(t.Context(), ownerToken(t, n), key, opts)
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
		TimeLimited: true, LimitedWrites: true,
		Probe: 1, Quick: true, Proven: time.Date(2026, 12, 2, 3, 4, 5, 0, time.UTC), WriteID: engine.WriteID{15: 7},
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

// newGuard returns a Guard of the shared scope of [token]. It does not wait between attempts.
func newGuard(s engine.Store) *engine.Guard {
	return sharing(s, engine.Options{Backoff: func(int) time.Duration { return 0 }})
}

// sharing returns a Guard with these options that writes to s in the shared scope of [token].
func sharing(s engine.Store, o engine.Options) *engine.Guard {
	scope := scopeOf(s)
	o.RootStore, o.Issuer = scope.root, scope.table.Of
	return engine.New(s, &o)
}

// passingWith returns a source of p, as the profile of a store that has passed its test.
func passingWith(p engine.Profile) engine.ProfileSource {
	p.Pass, p.LimitedWrites = true, true
	return func(context.Context) (engine.Profile, error) { return p, nil }
}

// A testedScope is the shared scope of [token] for one bucket. Its fence is in a store of its own, which keeps those
// requests out of a test's counts and faults.
type testedScope struct {
	root  *mems3.Store
	table *engine.MemTable
}

var (
	testedScopesMu sync.Mutex
	// testedScopes has the scope of each bucket in memory, by the bucket's settings, which all its wrappers share.
	testedScopes = map[weak.Pointer[engine.Settings]]testedScope{}
)

// scopeOf returns the scope that owns the bucket of s. It creates that at the first call, or at each call if s hides its bucket.
func scopeOf(s engine.Store) testedScope {
	settings := new(engine.Settings)
	if bucket, ok := s.(interface{ Configure(func(*engine.Settings)) }); ok {
		bucket.Configure(func(own *engine.Settings) { settings = own })
	}
	testedScopesMu.Lock()
	defer testedScopesMu.Unlock()
	scope, known := testedScopes[weak.Make(settings)]
	if !known {
		scope = testedScope{punctualStore(), engine.NewMemTable(testIssuer)}
		o := engine.WorkersOptions{Issuer: testIssuer, Owns: []string{memHome, elsewhere{}.URL("")}}

		if _, err := engine.New(scope.root, &engine.Options{OpenBucket: openElsewhere}).MakeWorkers(context.Background(), testScope, o); err != nil {
			panic(err)
		}
		testedScopes[weak.Make(settings)] = scope
	}
	return scope
}

// openElsewhere opens the other bucket that the scope of [token] owns.
func openElsewhere(context.Context, string) (engine.Store, error) { return elsewhere{mems3.New()}, nil }

// repairTo raises the floor of the scope of [token] for the bucket of s.
func repairTo(t *testing.T, s engine.Store, floor int64) error {
	return errorOf(sharing(s, engine.Options{OpenBucket: openElsewhere}).RepairWorkers(t.Context(), token(t, floor), engine.WorkersRepair{}))
}

// newOwner is [newGuard] for [ownerToken].
func newOwner(s engine.Store) *engine.Guard {
	return owning(s, engine.Options{Backoff: func(int) time.Duration { return 0 }})
}

// owning is [sharing] for [ownerToken]. Each Guard has a fence of its own, so that only the objects show another's writes.
func owning(s engine.Store, o engine.Options) *engine.Guard {
	o.RootStore = punctualStore()
	if _, err := engine.New(o.RootStore, nil).MakeExclusive(context.Background(), testScope, engine.ExclusiveOptions{Issuer: testIssuer, Owns: []string{memHome}}); err != nil {
		panic(err)
	}
	return engine.New(s, &o)
}

// ownerToken is [token] for an exclusive scope with the same name and counter.
func ownerToken(t testing.TB, n int64) engine.Token {
	t.Helper()
	tok, err := token(t, n).Exclusive(memHome)
	if err != nil {
		t.Fatal(err)
	}
	return tok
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

const mib = 1 << 20

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }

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

// silent never answers the requests that end an upload.
type silent struct{ *mems3.Store }

func (silent) CompleteUpload(ctx context.Context, _ engine.Upload, _ engine.CompleteRequest) (engine.PutResult, error) {
	<-ctx.Done()
	return engine.PutResult{}, ctx.Err()
}

func (silent) AbortUpload(ctx context.Context, _ engine.Upload) error {
	<-ctx.Done()
	return ctx.Err()
}

// afterFirstHead returns m as a store that calls meanwhile before it returns the first object that a HEAD has found.
func afterFirstHead(m *mems3.Store, meanwhile func()) engine.Store {
	meanwhile = sync.OnceFunc(meanwhile)
	return &tampered{Store: m, head: func(engine.HeadOptions, *engine.Object) error { meanwhile(); return nil }}
}

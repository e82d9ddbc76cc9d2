package issuer_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A memSite has the buckets one and two in memory, and an issuer outside them. A test can intercept each request by its name:
// "OPERATION BUCKET/KEY" for a bucket, and "read counter", "peek" or "reconcile" for the issuer.
type memSite struct {
	*testing.T
	buckets  map[string]namedBucket
	counters *mems3.Store

	// scope and root are those of the next call of InitShared.
	scope, root string

	mu       sync.Mutex
	requests []string
	hook     func(request string) error
}

type namedBucket struct {
	*mems3.Store
	name string
}

func (b namedBucket) URL(key string) string { return "s3://" + b.name + "/" + key }

var (
	uploadsFenceKey = engine.ScopeFenceKey("", "uploads")
	fenceInOne      = one + "/" + uploadsFenceKey
	fenceInTwo      = two + "/" + uploadsFenceKey
)

// inMemSite runs f on a fake clock, for the scope "uploads".
func inMemSite(t *testing.T, f func(*memSite)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // a bubble must end empty
		m := &memSite{T: t, buckets: make(map[string]namedBucket), counters: mems3.New(), scope: "uploads"}
		for _, name := range []string{one, two} {
			b := namedBucket{mems3.New(), name}
			b.Before = func(op, key string) error { return m.request(op + " " + name + "/" + key) }
			m.buckets[name] = b
		}
		f(m)
	})
}

// inMemSites runs each case as a subtest, with [inMemSite].
func inMemSites(t *testing.T, cases map[string]func(*memSite)) {
	t.Helper()
	for name, f := range cases {
		t.Run(name, func(t *testing.T) { inMemSite(t, f) })
	}
}

func (m *memSite) request(name string) error {
	m.mu.Lock()
	m.requests = append(m.requests, name)
	hook := m.hook
	m.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(name)
}

// intercept replaces the hook, and forgets the earlier requests.
func (m *memSite) intercept(hook func(request string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hook, m.requests = hook, nil
}

func (m *memSite) count(request string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(m.requests), func(r string) bool { return r != request }))
}

// before calls f once, before the nth such request from now on. An error is the response.
func (m *memSite) before(request string, n int, f func() error) {
	m.intercept(func(r string) error {
		if r != request || m.count(r) != n {
			return nil
		}
		m.intercept(nil)
		return f()
	})
}

func (m *memSite) failOnce(request string, n int, err error) {
	m.before(request, n, func() error { return err })
}

func (m *memSite) failAlways(request string, err error) {
	m.intercept(func(r string) error {
		if r == request {
			return err
		}
		return nil
	})
}

// A memSiteIssuer is to a URL scope as the embedded issuer is: a pointer in the bucket stands for the counter.
type memSiteIssuer struct {
	issuer.ExclusiveIssuer
	private.Value[engine.WorkerTable]
	m *memSite
}

type memSiteTable struct {
	engine.WorkerTable
	m *memSite
}

func (i *memSiteIssuer) Peek(ctx context.Context, scope string) (engine.IssuerID, int64, error) {
	if err := i.m.request("peek"); err != nil {
		return engine.IssuerID{}, 0, err
	}
	return i.ExclusiveIssuer.Peek(ctx, scope)
}

func (i *memSiteIssuer) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	if err := i.m.request("reconcile"); err != nil {
		return issuer.Reconciled{}, err
	}
	return i.ExclusiveIssuer.Reconcile(ctx, scope, o)
}

// ReadCounter returns a counter's kind with a refusal, as DynamoDB does if the issuer id is damaged.
func (t memSiteTable) ReadCounter(ctx context.Context, scope string) (issuer.Counter, error) {
	if err := t.m.request("read counter"); err != nil {
		return issuer.Counter{Shared: errors.Is(err, engine.ErrIssuerRefuses)}, err
	}
	return t.WorkerTable.ReadCounter(ctx, scope)
}

// issuer returns the issuer of a new process.
func (m *memSite) issuer() issuer.ExclusiveIssuer {
	iss := &memSiteIssuer{ExclusiveIssuer: issuer.NewS3(m.counters, ""), m: m}
	*private.Field(iss) = memSiteTable{itemsIn(m.counters), m}
	return iss
}

// guard returns the Guard of a new process, whose root is in bucket one.
func (m *memSite) guard(bucket string) *engine.Guard {
	o := engine.Options{
		Root: m.root, Logger: slog.New(slog.DiscardHandler),
		OpenBucket: func(_ context.Context, url string) (engine.Store, error) {
			name, _, err := s3text.ParseURL(url)
			return m.buckets[name], err
		},
	}
	if bucket != one {
		o.RootStore = m.buckets[one]
	}
	return engine.New(m.buckets[bucket], &o)
}

// owning returns the options of a scope with these prefixes, without Confirm.
func (m *memSite) owning(owns ...string) issuer.SharedOptions {
	return issuer.SharedOptions{Owns: owns, Guard: func(_ context.Context, url string) (*engine.Guard, error) {
		bucket, _, err := s3text.ParseURL(url)
		return m.guard(bucket), err
	}}
}

// confirmed is [memSite.owning] for prefixes whose old writers have ended.
func (m *memSite) confirmed(owns ...string) issuer.SharedOptions {
	o := m.owning(owns...)
	o.Confirm = func(context.Context, issuer.SharedScope) error { return nil }
	return o
}

func (m *memSite) dryRun(owns ...string) issuer.SharedOptions {
	o := m.owning(owns...)
	o.DryRun = true
	return o
}

func (m *memSite) init(o issuer.SharedOptions) (issuer.SharedScope, error) {
	return issuer.InitShared(m.Context(), m.guard(one), m.issuer(), m.scope, o)
}

func (m *memSite) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *memSite) mustInit(o issuer.SharedOptions) issuer.SharedScope {
	m.Helper()
	made, err := m.init(o)
	m.must(err)
	return made
}

// dryRunSends returns how often a dry run with these prefixes sends a request.
func (m *memSite) dryRunSends(request string, owns ...string) int {
	m.Helper()
	m.intercept(nil)
	m.mustInit(m.dryRun(owns...))
	return m.count(request)
}

// fails expects InitShared to return want, with a message that contains says.
func (m *memSite) fails(o issuer.SharedOptions, want error, says string) error {
	m.Helper()
	_, err := m.init(o)
	if !errors.Is(err, want) || !strings.Contains(err.Error(), says) {
		m.Fatalf("got %v, want %v with %q", err, want, says)
	}
	return err
}

// refuses is [memSite.fails] for a call that must write nothing.
func (m *memSite) refuses(o issuer.SharedOptions, want error, says string) error {
	m.Helper()
	puts := func() int { return m.counters.Puts + m.buckets[one].Puts + m.buckets[two].Puts }
	before := puts()
	err := m.fails(o, want, says)
	if n := puts() - before; n > 0 {
		m.Errorf("it has written %d times before it returned: %v", n, err)
	}
	return err
}

// interrupt leaves a named scope with a fence that has no floor, and a counter that has no home.
func (m *memSite) interrupt(owns ...string) {
	m.Helper()
	m.failOnce("reconcile", 2, errDown)
	m.fails(m.confirmed(owns...), errDown, "")
}

// useURL makes the site's scope that of the prefix out.
func (m *memSite) useURL() { m.scope = scopename.Of(out) }

// oldTokens creates the counter of an unconverted scope, and returns its first n tokens by their numbers.
func (m *memSite) oldTokens(n int) []engine.Token {
	m.Helper()
	return oldTokens(m.T, m.issuer(), m.scope, n)
}

func (m *memSite) issue() engine.Token {
	m.Helper()
	tok, err := m.issuer().Issue(m.Context(), m.scope)
	m.must(err)
	return tok
}

// token makes up a token of the scope.
func (m *memSite) token(id engine.IssuerID, number int64) engine.Token {
	m.Helper()
	tok, err := engine.NewToken(id, m.scope, number)
	m.must(err)
	return tok
}

func (m *memSite) counter() issuer.Counter {
	m.Helper()
	c, err := itemsIn(m.counters).ReadCounter(m.Context(), m.scope)
	m.must(err)
	return c
}

func (m *memSite) has(bucket, key string) bool { return m.buckets[bucket].Newest(key).ETag != "" }

// hasSignpost reports whether the top level of a bucket has a fence that refuses all old tokens of "uploads".
func (m *memSite) hasSignpost(bucket string) bool {
	r, err := engine.ParseRecord(m.buckets[bucket].Newest(uploadsFenceKey).Metadata[engine.RecordKey])
	return err == nil && string(r.Issuer[:]) == scopename.Signpost
}

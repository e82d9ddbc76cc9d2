package scope_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"log/slog"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
	"github.com/s3fence/s3fence/localstack"
)

// A scopeFixture is the embedded store, with its bucket "data".
type scopeFixture struct {
	testing.TB
	local *localstack.Local
}

func newScopeFixture(t testing.TB) *scopeFixture {
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &scopeFixture{t, l}
}

// withScopeFixture runs test in fake time.
func withScopeFixture(t *testing.T, name string, test func(w *scopeFixture)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newScopeFixture(t)) }) })
}

func (w *scopeFixture) is(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got %v, want %v", err, want)
	}
}

func (w *scopeFixture) says(err, want error, words string) {
	w.Helper()
	if w.is(err, want); !strings.Contains(err.Error(), words) {
		w.Fatalf("%q lacks %q", err, words)
	}
}

// A watched store is one process's view of a bucket. Like S3, it lists no metadata.
type watched struct {
	engine.Store
	// before, if set, may fail a request.
	before           func(n int64, verb, key string) error
	requests, listed atomic.Int64
}

func (s *watched) request(verb, key string) error {
	if n := s.requests.Add(1); s.before != nil {
		return s.before(n, verb, key)
	}
	return nil
}

func (s *watched) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if err := s.request("HEAD", key); err != nil {
		return engine.Object{}, err
	}
	return s.Store.Head(ctx, key, o)
}

func (s *watched) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if err := s.request("GET", key); err != nil {
		return engine.Object{}, nil, err
	}
	return s.Store.Get(ctx, key, o)
}

func (s *watched) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if err := s.request("PUT", key); err != nil {
		return engine.PutResult{}, err
	}
	return s.Store.Put(ctx, key, r)
}

func (s *watched) DeleteWithin(ctx context.Context, key string, r engine.DeleteRequest) (engine.PutResult, error) {
	if err := s.request("DELETE", key); err != nil {
		return engine.PutResult{}, err
	}
	return s.Store.DeleteWithin(ctx, key, r)
}

func (s *watched) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		if err := s.request("LIST", o.Prefix); err != nil {
			yield(engine.Listed{}, err)
			return
		}
		for l, err := range s.Store.List(ctx, o) {
			s.listed.Add(1)
			if l.Metadata = nil; !yield(l, err) {
				return
			}
		}
	}
}

// process returns a new process's Guard.
func (w *scopeFixture) process(before func(n int64, verb, key string) error) *engine.Guard {
	return engine.New(&watched{Store: front.Unseal(w.local.Store("data")), before: before}, &engine.Options{Owner: engine.Owner{User: "cron"}})
}

// own becomes the owner of url, with a counter's token or with the number run, and writes an object.
func (w *scopeFixture) own(g *engine.Guard, url string, run int64) (s scope.Scope, tok engine.Token, err error) {
	ctx := w.Context()
	defer g.Release(ctx)
	switch s, err = scope.Use(ctx, g, url, scope.UseOptions{Numbered: run > 0}); {
	case err != nil:
	case run > 0:
		tok, _, err = g.ClaimNumber(ctx, s.Name, engine.Number{Run: run}, nil)
	default:
		tok, err = g.Issue(ctx, scope.Counter(g.Store()), s.Name)
	}
	if err == nil {
		_, err = g.Put(ctx, tok, strings.TrimPrefix(s.URL, "s3://data/")+"out", engine.Bytes(nil), nil)
	}
	return s, tok, err
}

func (w *scopeFixture) mustOwn(url string, run int64) scope.Scope {
	w.Helper()
	s, _, err := w.own(w.process(nil), url, run)
	w.is(err, nil)
	return s
}

func (w *scopeFixture) keys(prefix string) (keys []string) {
	for l, err := range front.Unseal(w.local.Store("data")).List(w.Context(), engine.ListOptions{Prefix: prefix}) {
		w.is(err, nil)
		keys = append(keys, l.Key)
	}
	return keys
}

// lose deletes objects around the guard.
func (w *scopeFixture) lose(prefixes ...string) {
	for _, prefix := range prefixes {
		for _, key := range w.keys(prefix) {
			w.is(front.Unseal(w.local.Store("data")).Delete(w.Context(), key), nil)
		}
	}
}

// plain writes an object around the guard.
func (w *scopeFixture) plain(key string) {
	_, err := front.Unseal(w.local.Store("data")).Put(w.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)})
	w.is(err, nil)
}

// damaged creates a fence that can't be read.
func (w *scopeFixture) damaged(name string) {
	w.store(engine.ScopeFenceKey("", name), "", map[string]string{"fence-exclusive": "0"})
}

// written creates an object with the fence record of a scope.
func (w *scopeFixture) written(key, name string, number int64) *engine.Record {
	r := engine.Record{Issuer: counterID, Scope: name, Number: number, Sequence: 1, WriteID: engine.WriteID{key[len(key)-1]}, State: engine.Live}
	w.store(key, "", map[string]string{engine.RecordKey: r.String()})
	return &r
}

// ownerList creates a damaged list of the owners of a scope, and returns its URL.
func (w *scopeFixture) ownerList(name string) string {
	key := engine.ScopeKey("", "claims", name)
	w.plain(key)
	return "s3://data/" + key
}

func (w *scopeFixture) firstUse(url string, numbered bool) error {
	_, err := scope.Use(w.Context(), w.process(nil), url, scope.UseOptions{DryRun: true, Numbered: numbered})
	return err
}

// cureIs checks the fixes for err. Each is written as its kind, followed by the facts that it has. A
// sentence is written as its first three words.
func (w *scopeFixture) cureIs(err error, want ...string) {
	w.Helper()
	var got []string
	for _, c := range scope.Cures(err, false) {
		facts := []string{string(c.Kind), firstWords.FindString(c.Text), c.Scope, c.Root, c.URL}
		if c.Issuer.Numbered() {
			facts = append(facts, "numbered")
		}
		got = append(got, strings.Join(strings.Fields(strings.Join(facts, " ")), " "))
	}
	w.equal(strings.Join(got, "; "), strings.Join(want, "; "))
}

var firstWords = regexp.MustCompile(`\S+ \S+ \w+`)

const reports = "s3://data/reports/"

// site returns a new process's site.
func (w *scopeFixture) site(before func(n int64, verb, key string) error) site.Site {
	store := &watched{Store: front.Unseal(w.local.Store("data")), before: before}
	return site.New(site.Site{
		Bucket: func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: store, Endpoint: site.Local}, nil
		},
		Table:   func(context.Context) (issuer.ExclusiveIssuer, error) { return w.local, nil },
		Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
	})
}

func (w *scopeFixture) initAt(at site.Site, url string, numbered bool) (scope.Made, error) {
	return w.initWith(at, scope.Setup{Name: url, Numbered: numbered})
}

// initWith runs init with an issuer that exists and a store that passes its store test.
func (w *scopeFixture) initWith(at site.Site, setup scope.Setup) (made scope.Made, err error) {
	setup.Made = func(m scope.Made) { made = m }
	setup.MakeIssuer = func(context.Context, site.Site) error { return nil }
	setup.MayHaveIssuer = func(context.Context) bool { return true }
	setup.RunStoreTest = func(context.Context, storeprofile.Store, string, bool) (bool, error) { return true, nil }
	err = scope.Init(w.Context(), at, setup)
	return made, err
}

func (w *scopeFixture) mustInit(url string, numbered bool) scope.Made {
	w.Helper()
	made, err := w.initAt(w.site(nil), url, numbered)
	w.is(err, nil)
	return made
}

func (w *scopeFixture) leaveAll(url string, asked func()) (scope.Departures, error) {
	return scope.LeaveAll(w.Context(), w.site(nil), url, scope.LeaveAllOptions{Confirm: func(context.Context, scope.Departures) error {
		if asked != nil {
			asked()
		}
		return nil
	}})
}

func (w *scopeFixture) mustLeaveAll(url string, want int) {
	w.Helper()
	d, err := w.leaveAll(url, nil)
	w.is(err, nil)
	w.equal(len(d.Ended), want)
}

func (w *scopeFixture) equal(got, want any) {
	w.Helper()
	if got != want {
		w.Fatalf("got %v, want %v", got, want)
	}
}

func (w *scopeFixture) owning(url string, run int64) error {
	_, _, err := w.own(w.process(nil), url, run)
	return err
}

// crash ends an owner of url that still has its permit.
func (w *scopeFixture) crash(url string) {
	dead := false
	g := w.process(func(int64, string, string) error { return map[bool]error{true: engine.ErrDenied}[dead] })
	s := w.mustOwn(url, 0)
	tok, err := g.Issue(w.Context(), scope.Counter(g.Store()), s.Name)
	w.is(err, nil)
	_, err = g.Put(w.Context(), tok, strings.TrimPrefix(url, "s3://data/")+"out", engine.Bytes(nil), nil)
	w.is(err, nil)
	dead = true
	_ = g.Release(w.Context())
}

const day = reports + "day/"

var (
	counterID = engine.IssuerID{1}
	dryRun    = scope.UseOptions{DryRun: true}
)

// A renamed store has the URLs of another bucket.
type renamed struct {
	*watched
	bucket string
}

func (s renamed) URL(key string) string { return "s3://" + s.bucket + "/" + key }

// A planted scope is one with this name, or else named after its URL, that is in this state.
type planted struct {
	name  string
	state string // "unclaimed", "owned", "left" or "just left"
	url   string
}

// plant puts the fence of a scope into the bucket, whatever it overlaps, as a race can.
func (w *scopeFixture) plant(p planted) {
	w.Helper()
	o := engine.ExclusiveOptions{Issuer: counterID, Owns: []string{p.url}}
	if p.name == "" {
		p.name = scopename.Of(p.url)
	} else if _, ofURL := scope.Bucket(p.name); !ofURL {
		o.Owns = append(o.Owns, "s3://another/"+p.name)
	}
	if p.state == "owned" || p.state == "just left" {
		o.Number = 1
	}
	apart := front.Unseal(w.local.Store(fmt.Sprint("apart-", crc32.ChecksumIEEE([]byte(p.name)))))
	noOtherBucket := func(context.Context, string) (engine.Store, error) { return nil, engine.ErrNoBucket }
	g := engine.New(renamed{&watched{Store: apart}, "data"}, &engine.Options{NoWait: true, OpenBucket: noOtherBucket})
	_, err := g.MakeExclusive(w.Context(), p.name, o)
	w.is(err, nil)
	if strings.HasSuffix(p.state, "left") {
		_, err = g.Leave(w.Context(), g.Home(), p.name, counterID)
		w.is(err, map[string]error{"just left": engine.ErrLeaseHeld}[p.state])
	}
	key := engine.ScopeFenceKey("", p.name)
	body, metadata := w.read(apart, key)
	w.store(key, body, metadata)
}

func (w *scopeFixture) read(s engine.Store, key string) (string, map[string]string) {
	w.Helper()
	obj, r, err := s.Get(w.Context(), key, engine.ReadOptions{})
	w.is(err, nil)
	defer r.Close()
	body, err := io.ReadAll(r)
	w.is(err, nil)
	return string(body), obj.Metadata
}

// store creates an object around the guard.
func (w *scopeFixture) store(key, body string, metadata map[string]string) {
	w.Helper()
	_, err := front.Unseal(w.local.Store("data")).Put(w.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(body)), Headers: engine.Headers{Metadata: metadata}})
	w.is(err, nil)
}

// refuses checks that err is the refusal want, with these words in its detail.
func (w *scopeFixture) refuses(err error, want engine.Refusal, words ...string) {
	w.Helper()
	got, ok := errors.AsType[*engine.Refusal](err)
	if !ok || got.Error() != err.Error() { // nothing may stand before its message
		w.Fatalf("got %v, want %v", err, want.Reason)
	}
	if want.Detail = got.Detail; !reflect.DeepEqual(*got, want) {
		w.Errorf("got %#v, want %#v", *got, want)
	}
	for _, word := range words {
		w.says(withCure(err), want.Reason, word)
	}
}

// withCure adds the fix of err for a job without numbers.
func withCure(err error) error {
	for _, c := range scope.Cures(err, false) {
		err = fmt.Errorf("%w; %s", err, c)
	}
	return err
}

// denying returns a Guard whose requests are denied if they begin so, as in "LIST reports/".
func (w *scopeFixture) denying(request string) *engine.Guard {
	return w.process(func(_ int64, verb, key string) error {
		if strings.HasPrefix(verb+" "+key, request) {
			return engine.ErrDenied
		}
		return nil
	})
}

// underRoot returns a Guard with another root. It does not wait.
func (w *scopeFixture) underRoot(root string) *engine.Guard {
	return engine.New(&watched{Store: front.Unseal(w.local.Store("data"))}, &engine.Options{Root: root, NoWait: true})
}

// failingFirst returns a Guard whose first request that begins so fails with err.
func (w *scopeFixture) failingFirst(request string, err error) *engine.Guard {
	var failed atomic.Bool
	return w.process(func(_ int64, verb, key string) error {
		if strings.HasPrefix(verb+" "+key, request) && !failed.Swap(true) {
			return err
		}
		return nil
	})
}

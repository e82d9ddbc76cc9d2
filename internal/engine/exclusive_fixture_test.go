package engine_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

var jobFenceURL = "s3://mem/" + jobFenceKey

// everyRequest is the count of a fault that never ends.
const everyRequest = 1 << 30

// fakeDate returns a date of the store, in seconds from the start of fake time.
func fakeDate(seconds int) time.Time { return time.Date(2000, 1, 1, 0, 0, seconds, 0, time.UTC) }

func fakeClock(t time.Time) string { return fmt.Sprintf("%gs", t.Sub(fakeDate(0)).Seconds()) }

// A permitTap notes the requests of one process: a "read" or a "swap" of the fence, and a "write" of
// an object. It can delay or fail each kind, and the "body" of a read. It is the process's Rand too.
type permitTap struct {
	*mems3.Store
	// jitter ends every id, and so sets the pace of the process. At 128 it has the average one.
	jitter byte

	mu     sync.Mutex
	faults map[string]permitFault
	log    []permitRequest
}

type permitFault struct {
	times int
	delay time.Duration
	err   error
}

type permitRequest struct {
	op, text string
	at       time.Time
}

// fault delays the next requests of a kind, and then fails them with err, if there is one. A write
// is applied at once, so for that it is the answer.
func (s *permitTap) fault(op string, times int, delay time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[op] = permitFault{times, delay, err}
}

func (s *permitTap) pass(ctx context.Context, op, text string) error {
	s.mu.Lock()
	if text != "" {
		s.log = append(s.log, permitRequest{op, text, time.Now()})
	}
	f := s.faults[op]
	s.faults[op] = permitFault{f.times - 1, f.delay, f.err}
	s.mu.Unlock()
	if f.times <= 0 {
		return nil
	}
	select {
	case <-time.After(f.delay):
		return f.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *permitTap) Read(b []byte) (int, error) {
	rand.Read(b)
	b[len(b)-1] = s.jitter
	if err := s.pass(context.Background(), "rand", ""); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (s *permitTap) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if key != jobFenceKey {
		return s.Store.Get(ctx, key, o)
	}
	if err := s.pass(ctx, "read", "read"); err != nil {
		return engine.Object{}, nil, err
	}
	obj, r, err := s.Store.Get(ctx, key, o)
	if err := s.pass(ctx, "body", ""); err != nil {
		r = io.NopCloser(iotest.ErrReader(err))
	}
	return obj, r, err
}

func (s *permitTap) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if key == jobFenceKey {
		if err := s.pass(ctx, "swap", "swap"); err != nil {
			return engine.PutResult{}, err
		}
	}
	res, err := s.Store.Put(ctx, key, req)
	if strings.HasPrefix(key, "out/") && err == nil {
		err = s.answer(ctx, req.Condition.Limit())
	}
	return res, err
}

func (s *permitTap) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	res, err := s.Store.CompleteUpload(ctx, up, req)
	return res, errors.Join(err, s.answer(ctx, req.Condition.Limit()))
}

func (s *permitTap) answer(ctx context.Context, l engine.Limit) error {
	return s.pass(ctx, "write", "write("+fakeClock(l.From.Add(l.For))+")")
}

// A permitProcess is a Guard whose entry in the fence has the name "me".
type permitProcess struct {
	*permitTap
	g *engine.Guard
	e *exclusiveFixture
}

// permitProcess starts a process. By default it pauses for n tenths of a second after the n-th failure.
func (e *exclusiveFixture) permitProcess(o engine.Options) *permitProcess {
	tap := &permitTap{Store: e.store, jitter: 128, faults: map[string]permitFault{}}
	if o.Holder, o.Rand = "me", tap; o.Backoff == nil {
		o.Backoff = func(n int) time.Duration { return time.Duration(n) * 100 * time.Millisecond }
	}
	e.Cleanup(func() { time.Sleep(time.Hour) }) // for the requests that are still delayed
	return &permitProcess{tap, engine.New(tap, &o), e}
}

// write puts a new key under token n.
func (p *permitProcess) write(n int64) error {
	_, err := p.g.Put(p.e.Context(), p.e.token(n), "out/"+rand.Text(), engine.Bytes(nil), nil)
	return err
}

func (p *permitProcess) claim(n int64) error {
	_, err := p.g.Claim(p.e.Context(), p.e.token(n), nil)
	return err
}

func (p *permitProcess) read() error {
	_, err := p.g.ExclusiveScope(p.e.Context(), "s3://mem/", "job")
	return err
}

func (p *permitProcess) release() error { return p.g.Release(p.e.Context()) }

// longUpload uploads more than 256 parts under token 1, and returns the call that completes them.
func (p *permitProcess) longUpload() func() error {
	upload, parts := p.e.begunParts(p.g, "out/long", 257)
	return func() error {
		_, err := upload.Complete(p.e.Context(), parts, nil)
		return err
	}
}

// start runs f until it blocks, and returns the call that waits for its result.
func (p *permitProcess) start(f func() error) (result func() error) {
	ended := make(chan error, 1)
	go func() { ended <- f() }()
	synctest.Wait()
	return func() error { return <-ended }
}

// within returns a context that ends after d.
func (p *permitProcess) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(p.e.Context(), d)
	p.e.Cleanup(cancel)
	return ctx
}

// requests returns those since the last call, of the given kinds or of all.
func (p *permitProcess) requests(only ...string) []permitRequest {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	log := p.log
	p.log = nil
	return slices.DeleteFunc(log, func(r permitRequest) bool { return only != nil && !slices.Contains(only, r.op) })
}

// sent compares requests with a text such as "0s read swap write(30s), 1s read". A write comes with
// the end of its time limit.
func (p *permitProcess) sent(want string, only ...string) {
	p.e.Helper()
	var got string
	var last time.Time
	for _, r := range p.requests(only...) {
		if !r.at.Equal(last) {
			got, last = got+", "+fakeClock(r.at), r.at
		}
		got += " " + r.text
	}
	if got = strings.TrimPrefix(got, ", "); got != want {
		p.e.Fatalf("the process sent\n%s\nwant\n%s", got, want)
	}
}

// fenceLists compares the stored fence with a text such as "token 1, me until 30s, shared until 20s".
// It leaves out the entries that have no name.
func (e *exclusiveFixture) fenceLists(want string) {
	e.Helper()
	synctest.Wait()
	var f struct {
		Token   int64
		Permits []engine.Permit
		Shared  time.Time `json:"shared_until"`
	}
	e.is(json.Unmarshal([]byte(e.store.Body(jobFenceKey)), &f), nil)
	got := fmt.Sprint("token ", f.Token)
	for _, p := range append(f.Permits, engine.Permit{Name: "shared", Until: f.Shared}) {
		if p.Name != "" && !p.Until.IsZero() {
			got += ", " + p.Name + " until " + fakeClock(p.Until)
		}
	}
	if got != want {
		e.Fatalf("the fence has %q, want %q", got, want)
	}
}

// refusedAtFence compares a refusal that names the fence of "job", unless want has a URL. The detail
// need only contain that of want.
func (e *exclusiveFixture) refusedAtFence(err error, want engine.Refusal) {
	e.Helper()
	if want.URL == "" {
		want.Key, want.URL = jobFenceKey, jobFenceURL
	}
	r, ok := errors.AsType[*engine.Refusal](err)
	if ok && strings.Contains(r.Detail, want.Detail) {
		want.Detail, want.Err = r.Detail, r.Err
	}
	if !ok || !reflect.DeepEqual(engine.Exported(*r), want) {
		e.Fatalf("got %v\n%#v\nwant\n%#v", err, r, want)
	}
	rebuild := engine.Cure{Kind: engine.CureRebuildFence, Scope: "job", URL: jobFenceURL}
	if broken := errors.Is(err, engine.ErrBrokenFence); broken != slices.Contains(want.Cures, rebuild) {
		e.Fatalf("%v: counts as a broken fence: %t", err, broken)
	}
}

// refusesAs compares a refusal with want. Its Detail need only contain want's.
func (e *exclusiveFixture) refusesAs(err error, want engine.Refusal) {
	e.Helper()
	got := engine.Exported(*wantRefusal(e.T, err, want.Reason))
	if strings.Contains(got.Detail, want.Detail) {
		got.Detail = want.Detail
	}
	if !reflect.DeepEqual(got, want) {
		e.Errorf("got  %#v\nwant %#v", got, want)
	}
}

// asksFence checks how many requests for the fence are made while f runs.
func (e *exclusiveFixture) asksFence(want int64, f func()) {
	e.Helper()
	before := e.onFence.Load()
	f()
	if n := e.onFence.Load() - before; n != want {
		e.Errorf("%d requests for the fence, want %d", n, want)
	}
}

// putAs writes "x" with the token n.
func (e *exclusiveFixture) putAs(g *engine.Guard, n int64, key string, o engine.PutOptions) (engine.Result, error) {
	return g.Put(e.Context(), e.token(n), key, engine.Bytes([]byte("x")), &o)
}

// putEnds checks the error of putAs without options.
func (e *exclusiveFixture) putEnds(g *engine.Guard, n int64, key string, want error) {
	e.Helper()
	_, err := e.putAs(g, n, key, engine.PutOptions{})
	e.is(err, want)
}

// claimEnds checks the outcome of a claim.
func (e *exclusiveFixture) claimEnds(g *engine.Guard, n int64, dryRun bool, want engine.Outcome) engine.Result {
	e.Helper()
	res, err := g.Claim(e.Context(), e.token(n), &engine.ClaimOptions{DryRun: dryRun})
	if err != nil || res.Outcome != want {
		e.Fatalf("token %d: got %q, %v, want %q", n, res.Outcome, err, want)
	}
	return res
}

// profiled returns a Guard whose store has the profile p.
func (e *exclusiveFixture) profiled(p engine.Profile) *engine.Guard {
	return e.guard(&engine.Options{Profile: func(context.Context) (engine.Profile, error) { return p, nil }})
}

func (e *exclusiveFixture) claimBuild(ctx context.Context, g *engine.Guard, scope string, run int64) error {
	_, _, err := g.ClaimNumber(ctx, scope, engine.Number{Run: run}, nil)
	return err
}

// An exclusiveFixture is a bucket with the exclusive scope "job", which owns out/.
type exclusiveFixture struct {
	*testing.T
	store *mems3.Store
	// onFence counts the requests for the fence.
	onFence atomic.Int64
}

var (
	jobIssuerID = engine.IssuerID{1}
	jobFenceKey = engine.ScopeFenceKey("", "job")
	errNoAnswer = errors.New("no answer")
)

// withExclusiveFixture runs f in fake time.
func withExclusiveFixture(t *testing.T, f func(e *exclusiveFixture)) {
	synctest.Test(t, func(t *testing.T) {
		e := &exclusiveFixture{T: t, store: punctualStore()}
		_, err := e.guard(nil).MakeExclusive(e.Context(), "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/out"}})
		e.is(err, nil)
		e.store.Before = func(_, key string) error {
			if key == jobFenceKey {
				e.onFence.Add(1)
			}
			return nil
		}
		f(e)
	})
}

func (e *exclusiveFixture) guard(o *engine.Options) *engine.Guard { return engine.New(e.store, o) }

func (e *exclusiveFixture) token(n int64) engine.Token {
	tok, err := engine.NewToken(jobIssuerID, "job", n)
	e.is(err, nil)
	tok, err = tok.Exclusive("s3://mem/")
	e.is(err, nil)
	return tok
}

func (e *exclusiveFixture) session(g *engine.Guard, n int64) *engine.Session {
	e.Helper()
	s, err := g.ResumeSession(e.Context(), e.token(n), nil)
	e.is(err, nil)
	return s
}

func (e *exclusiveFixture) is(err, want error) {
	e.Helper()
	if !errors.Is(err, want) {
		e.Fatalf("got %v, want %v", err, want)
	}
}

func (e *exclusiveFixture) put(s *engine.Session, key, text string) error {
	_, err := s.Put(e.Context(), key, engine.Bytes([]byte(text)), nil)
	return err
}

func (e *exclusiveFixture) delete(s *engine.Session, key string) error {
	_, err := s.Delete(e.Context(), key, nil)
	return err
}

// plain reads key as a reader without s3fence does.
func (e *exclusiveFixture) plain(key string) (engine.Object, string) {
	obj, r, err := e.store.Get(e.Context(), key, engine.ReadOptions{})
	if err != nil {
		return obj, "absent"
	}
	b, _ := io.ReadAll(r)
	return obj, string(b)
}

func (e *exclusiveFixture) holds(key, want string) {
	e.Helper()
	if _, got := e.plain(key); got != want {
		e.Fatalf("%s holds %.40q, want %q", key, got, want)
	}
}

// overwrite writes key as a program without s3fence does.
func (e *exclusiveFixture) overwrite(key, text string, metadata map[string]string) {
	e.store.Remove(key)
	_, err := e.store.Put(e.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(text)), Headers: engine.Headers{Metadata: metadata}})
	e.is(err, nil)
}

// takes checks how long f takes.
func (e *exclusiveFixture) takes(least, most time.Duration, f func()) {
	e.Helper()
	begun := time.Now()
	f()
	if d := time.Since(begun); d < least || d > most {
		e.Fatalf("it took %s, want %s to %s", d, least, most)
	}
}

// oldToken returns a token of the unconverted scope "many".
func (e *exclusiveFixture) oldToken(n int64) engine.Token {
	tok, err := engine.NewToken(jobIssuerID, "many", n)
	e.is(err, nil)
	return tok
}

func (e *exclusiveFixture) leave(scope string) *engine.LeftScope {
	e.Helper()
	left, err := e.guard(nil).Leave(e.Context(), "", scope, jobIssuerID)
	e.is(err, nil)
	return left
}

// as returns a Guard of user.
func (e *exclusiveFixture) as(user string) *engine.Guard {
	return e.guard(&engine.Options{Owner: engine.Owner{User: user, Host: "web1", Label: "job of " + user}})
}

func (e *exclusiveFixture) owners(scope string) []engine.Owner {
	e.Helper()
	owners, err := e.guard(nil).Owners(e.Context(), "", scope)
	e.is(err, nil)
	return owners
}

func (e *exclusiveFixture) claimAs(user string, tok engine.Token) {
	e.Helper()
	_, err := e.as(user).Claim(e.Context(), tok, nil)
	e.is(err, nil)
}

// A programUpload is a write of out/k with the one part "x".
type programUpload struct {
	*engine.Parts
	e    *exclusiveFixture
	sent []engine.Part
}

func (e *exclusiveFixture) programUpload(g *engine.Guard, o *engine.PutOptions) programUpload {
	e.Helper()
	return e.programUploadAs(g, e.token(1), o)
}

// programUploadAs begins the write, and goes on with what its id carries.
func (e *exclusiveFixture) programUploadAs(g *engine.Guard, tok engine.Token, o *engine.PutOptions) programUpload {
	e.Helper()
	begun, err := g.NewParts(e.Context(), tok, "out/k", o)
	e.is(err, nil)
	p, err := g.OpenParts("out/k", begun.ID())
	e.is(err, nil)
	u := programUpload{Parts: p, e: e}
	u.sent = []engine.Part{u.send(1, "x")}
	return u
}

func (u programUpload) send(n int, text string) engine.Part {
	u.e.Helper()
	part, err := u.SendPart(u.e.Context(), n, strings.NewReader(text), int64(len(text)))
	u.e.is(err, nil)
	return part
}

func (u programUpload) completes(o *engine.PutOptions, want error) engine.Result {
	u.e.Helper()
	res, err := u.Complete(u.e.Context(), u.sent, o)
	u.e.is(err, want)
	u.e.deeplyEqual([]string{res.Key, res.URL}, []string{"out/k", "s3://mem/out/k"})
	return res
}

func owningFolders(prefixes ...string) engine.ExclusiveOptions {
	o := engine.ExclusiveOptions{Issuer: jobIssuerID}
	for _, p := range prefixes {
		o.Owns = append(o.Owns, "s3://mem/"+p)
	}
	return o
}

func (e *exclusiveFixture) makeScope(scope string, prefixes ...string) error {
	_, err := e.guard(nil).MakeExclusive(e.Context(), scope, owningFolders(prefixes...))
	return err
}

func (e *exclusiveFixture) scopeToken(id engine.IssuerID, scope string, n int64, home string) engine.Token {
	tok, err := engine.NewToken(id, scope, n)
	e.is(err, nil)
	tok, err = tok.Exclusive(home)
	e.is(err, nil)
	return tok
}

func (e *exclusiveFixture) claimScope(scope string, n int64) error {
	_, err := e.guard(nil).Claim(e.Context(), e.scopeToken(jobIssuerID, scope, n, "s3://mem/"), nil)
	return err
}

// plantScope adds a scope whose maker saw no other. Token n has claimed it, unless n is 0.
func (e *exclusiveFixture) plantScope(scope string, n int64, prefixes ...string) {
	apart, key := &exclusiveFixture{T: e.T, store: mems3.New()}, engine.ScopeFenceKey("", scope)
	if e.is(apart.makeScope(scope, prefixes...), nil); n > 0 {
		e.is(apart.claimScope(scope, n), nil)
	}
	e.store.Overwrite(key, apart.store.Body(key), apart.store.Newest(key).Metadata)
}

// plantDamagedScope adds an exclusive fence that no longer names its prefixes.
func (e *exclusiveFixture) plantDamagedScope(scope string) {
	e.store.Overwrite(engine.ScopeFenceKey("", scope), "damaged", map[string]string{"fence-exclusive": "0"})
}

// denyUnder denies one kind of request for the keys that begin with prefix.
func (e *exclusiveFixture) denyUnder(op, prefix string) {
	e.store.SwapBefore(func(o, key string) error {
		if o == op && strings.HasPrefix(key, prefix) {
			return engine.ErrDenied
		}
		return nil
	})
}

// aheadOfFirst runs f just before the store decides the first such request.
func (e *exclusiveFixture) aheadOfFirst(op, key string, f func()) {
	var done atomic.Bool
	e.store.SwapBefore(func(o, k string) error {
		if o == op && k == key && !done.Swap(true) {
			f()
		}
		return nil
	})
}

// sortedRequests returns the requests that f makes for keys that begin with prefix.
func (e *exclusiveFixture) sortedRequests(prefix string, f func()) (requests []string) {
	var mu sync.Mutex
	before := e.store.SwapBefore(nil)
	defer func() { e.store.SwapBefore(before) }()
	e.store.SwapBefore(func(op, key string) error {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			mu.Lock()
			requests = append(requests, strings.TrimSpace(op+" "+rest))
			mu.Unlock()
		}
		if before == nil {
			return nil
		}
		return before(op, key)
	})
	f()
	slices.Sort(requests)
	return requests
}

func (e *exclusiveFixture) deeplyEqual(got, want any) {
	e.Helper()
	if !reflect.DeepEqual(got, want) {
		e.Fatalf("got  %+v\nwant %+v", got, want)
	}
}

// refusedWhole compares a refusal with want, whose Detail need only be a part of the real one.
func (e *exclusiveFixture) refusedWhole(err error, want engine.Refusal) {
	e.Helper()
	r, ok := errors.AsType[*engine.Refusal](err)
	if !ok || !strings.Contains(r.Detail, want.Detail) {
		e.Fatalf("got %v, want a refusal that says %q", err, want.Detail)
	}
	want.Detail = r.Detail
	e.deeplyEqual(engine.Exported(*r), want)
}

// namesOrReasons runs seq to its end. An error appears as its reason.
func namesOrReasons[T any](seq iter.Seq2[T, error], name func(T) string) (all []string) {
	for v, err := range seq {
		if err != nil {
			word, _ := engine.Explain(err)
			all = append(all, word)
		} else {
			all = append(all, name(v))
		}
	}
	return all
}

func (e *exclusiveFixture) scopesOverlapping(g *engine.Guard, url string) []string {
	return namesOrReasons(g.Overlapping(e.Context(), url), func(f *engine.ExclusiveScope) string { return f.Scope })
}

// plantRecord leaves an object as token n of scope would have.
func (e *exclusiveFixture) plantRecord(key, scope string, n int64, state engine.State) *engine.Record {
	r := engine.Record{Issuer: jobIssuerID, Scope: scope, Number: n, Sequence: 1, State: state}
	e.store.Overwrite(key, "", map[string]string{engine.RecordKey: r.String()})
	return &r
}

// plantOwnerList leaves the fence and the list of owners of an unconverted scope that token n has claimed.
func (e *exclusiveFixture) plantOwnerList(scope string, n int64) {
	e.plantOwner(e.scopeToken(jobIssuerID, scope, n, ""))
}

func (e *exclusiveFixture) plantOwner(tok engine.Token) {
	plantUnconverted(e.store, tok)
	list := fmt.Sprintf(`{"s3fence_claims":1,"scope":"%s","owners":[{"issuer":"%s","token":%d,"user":"ann"}]}`, tok.Scope(), tok.Issuer(), tok.Number())
	e.store.Overwrite(engine.ScopeKey("", "claims", tok.Scope()), list, nil)
}

func (e *exclusiveFixture) tracesUnder(url string) []string {
	return namesOrReasons(e.guard(nil).Traces(e.Context(), url), func(t *engine.Trace) string {
		return fmt.Sprint(t.Scope, " ", t.Number, " in ", strings.TrimPrefix(t.URL, "s3://mem/"))
	})
}

// fence reads the fence as status does.
func (e *exclusiveFixture) fence() *engine.ExclusiveScope {
	e.Helper()
	f, err := e.guard(nil).ExclusiveScope(e.Context(), "", "job")
	e.is(err, nil)
	return f
}

// editFence changes the stored fence as another release would.
func (e *exclusiveFixture) editFence(edit func(fields map[string]any)) {
	obj, text := e.plain(jobFenceKey)
	var fields map[string]any
	e.is(json.Unmarshal([]byte(text), &fields), nil)
	edit(fields)
	b, err := json.Marshal(fields)
	e.is(err, nil)
	obj.Metadata["fence-exclusive"] = fmt.Sprintf("%08x", crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
	e.overwrite(jobFenceKey, string(b), obj.Metadata)
}

// A mortal store stops answering when its process dies.
type mortal struct {
	*mems3.Store
	dead atomic.Bool
}

func (m *mortal) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if m.dead.Load() {
		return engine.Object{}, nil, engine.ErrDenied
	}
	return m.Store.Get(ctx, key, o)
}

func (m *mortal) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if m.dead.Load() {
		return engine.PutResult{}, engine.ErrDenied
	}
	return m.Store.Put(ctx, key, req)
}

// crash makes token n write, and dies with its permit.
func (e *exclusiveFixture) crash(n int64, name string) {
	m := &mortal{Store: e.store}
	e.is(e.put(e.session(engine.New(m, &engine.Options{Holder: name}), n), "out/"+name, "x"), nil)
	m.dead.Store(true)
}

// begunParts begins an upload of n tiny parts.
func (e *exclusiveFixture) begunParts(g *engine.Guard, key string, n int) (*engine.Parts, []engine.Part) {
	e.store.SmallParts, e.store.Bucket.CompletesAfterChange = true, true
	p, err := g.NewParts(e.Context(), e.token(1), key, nil)
	e.is(err, nil)
	parts := make([]engine.Part, n)
	for i := range parts {
		parts[i], err = p.SendPart(e.Context(), i+1, strings.NewReader("x"), 1)
		e.is(err, nil)
	}
	return p, parts
}

// answersOnce makes the store give these answers to the next requests of kind op for key.
func (e *exclusiveFixture) answersOnce(op, key string, answers ...error) {
	var mu sync.Mutex // the parts of an upload are sent concurrently
	e.store.Before = func(o, k string) (err error) {
		mu.Lock()
		defer mu.Unlock()
		if o == op && k == key && len(answers) > 0 {
			err, answers = answers[0], answers[1:]
		}
		return err
	}
}

func (e *exclusiveFixture) putsBetween(g *engine.Guard, tok engine.Token, text string, sequence int64) {
	e.Helper()
	_, err := g.Put(e.Context(), tok, "out/k", engine.Bytes([]byte(text)), &engine.PutOptions{Sequence: sequence})
	e.is(err, nil)
}

// copied puts an object with the record of a scope of the same name there, around the guard.
func (e *exclusiveFixture) copied(key string, number, sequence int64) {
	r := engine.Record{Issuer: jobIssuerID, Scope: "job", Number: number, Sequence: sequence, WriteID: engine.WriteID{7}, State: engine.Live}
	_, err := e.store.Put(e.Context(), key, engine.PutRequest{
		Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}},
	})
	e.is(err, nil)
}

package guard_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/internal/sentinel"
)

var estateFenceURL = "s3://mem/" + estateFence

// everyRequest is the count of a fault that never ends.
const everyRequest = 1 << 30

// estateDate returns a date of the store, in seconds from the start of fake time.
func estateDate(seconds int) time.Time { return time.Date(2000, 1, 1, 0, 0, seconds, 0, time.UTC) }

func estateClock(t time.Time) string { return fmt.Sprintf("%gs", t.Sub(estateDate(0)).Seconds()) }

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

func (s *permitTap) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	if key != estateFence {
		return s.Store.Get(ctx, key, o)
	}
	if err := s.pass(ctx, "read", "read"); err != nil {
		return guard.Object{}, nil, err
	}
	obj, r, err := s.Store.Get(ctx, key, o)
	if err := s.pass(ctx, "body", ""); err != nil {
		r = io.NopCloser(iotest.ErrReader(err))
	}
	return obj, r, err
}

func (s *permitTap) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	if key == estateFence {
		if err := s.pass(ctx, "swap", "swap"); err != nil {
			return guard.PutResult{}, err
		}
	}
	res, err := s.Store.Put(ctx, key, req)
	if strings.HasPrefix(key, "out/") && err == nil {
		err = s.answer(ctx, req.Condition.Limit())
	}
	return res, err
}

func (s *permitTap) CompleteUpload(ctx context.Context, up guard.Upload, req guard.CompleteRequest) (guard.PutResult, error) {
	res, err := s.Store.CompleteUpload(ctx, up, req)
	return res, errors.Join(err, s.answer(ctx, req.Condition.Limit()))
}

func (s *permitTap) answer(ctx context.Context, l guard.Limit) error {
	return s.pass(ctx, "write", "write("+estateClock(l.From.Add(l.For))+")")
}

// A permitProcess is a Guard whose entry in the fence has the name "me".
type permitProcess struct {
	*permitTap
	g *guard.Guard
	e *estate
}

// permitProcess starts a process. By default it pauses for n tenths of a second after the n-th failure.
func (e *estate) permitProcess(o guard.Options) *permitProcess {
	tap := &permitTap{Store: e.store, jitter: 128, faults: map[string]permitFault{}}
	if o.Holder, o.Rand = "me", tap; o.Backoff == nil {
		o.Backoff = func(n int) time.Duration { return time.Duration(n) * 100 * time.Millisecond }
	}
	e.Cleanup(func() { time.Sleep(time.Hour) }) // for the requests that are still delayed
	return &permitProcess{tap, guard.New(tap, &o), e}
}

// write puts a new key under token n.
func (p *permitProcess) write(n int64) error {
	_, err := p.g.Put(p.e.Context(), p.e.token(n), "out/"+rand.Text(), guard.Bytes(nil), nil)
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
			got, last = got+", "+estateClock(r.at), r.at
		}
		got += " " + r.text
	}
	if got = strings.TrimPrefix(got, ", "); got != want {
		p.e.Fatalf("the process sent\n%s\nwant\n%s", got, want)
	}
}

// fenceLists compares the stored fence with a text such as "token 1, me until 30s, shared until 20s".
// It leaves out the entries that have no name.
func (e *estate) fenceLists(want string) {
	e.Helper()
	synctest.Wait()
	var f struct {
		Token   int64
		Permits []guard.Permit
		Shared  time.Time `json:"shared_until"`
	}
	e.is(json.Unmarshal([]byte(e.store.Body(estateFence)), &f), nil)
	got := fmt.Sprint("token ", f.Token)
	for _, p := range append(f.Permits, guard.Permit{Name: "shared", Until: f.Shared}) {
		if p.Name != "" && !p.Until.IsZero() {
			got += ", " + p.Name + " until " + estateClock(p.Until)
		}
	}
	if got != want {
		e.Fatalf("the fence has %q, want %q", got, want)
	}
}

// refusedAtFence compares a refusal that names the fence of "job", unless want has a URL. The detail
// need only contain that of want.
func (e *estate) refusedAtFence(err error, want guard.Refusal) {
	e.Helper()
	if want.URL == "" {
		want.Key, want.URL = estateFence, estateFenceURL
	}
	r, ok := errors.AsType[*guard.Refusal](err)
	if ok && strings.Contains(r.Detail, want.Detail) {
		want.Detail, want.Err = r.Detail, r.Err
	}
	if !ok || !reflect.DeepEqual(guard.Exported(*r), want) {
		e.Fatalf("got %v\n%#v\nwant\n%#v", err, r, want)
	}
	rebuild := guard.Cure{Kind: guard.CureRebuildFence, Scope: "job", URL: estateFenceURL}
	if broken := errors.Is(err, sentinel.ErrBrokenFence); broken != slices.Contains(want.Cures, rebuild) {
		e.Fatalf("%v: counts as a broken fence: %t", err, broken)
	}
}

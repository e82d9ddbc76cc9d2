package engine_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const (
	workersURL = "s3://mem/out/"
	outputKey  = "out/k"
	outputURL  = "s3://mem/out/k"
	// noObject is the content of a missing object, and a delete in a write.
	noObject = "absent"
	// workersWait is how many seconds after a change of the fence no earlier request can be applied.
	workersWait = 302
)

var (
	workersScope    = scopename.Of(workersURL)
	workersFenceKey = engine.ScopeFenceKey("", workersScope)
)

// A workersFixture is a bucket with a shared scope, which owns out/. It notes and intercepts the requests of its
// workers: those of a [engine.MemTable], a "head" of an output, the "send" that changes one, and a "read" or a "change"
// of the fence.
type workersFixture struct {
	*exclusiveFixture
	table *engine.MemTable
	// g is the Guard of a worker, and warnings is its log.
	g        *engine.Guard
	warnings bytes.Buffer
	// undated removes the date from a HEAD's response.
	undated bool

	mu     sync.Mutex
	log    []string
	faults map[string][]intercept
}

// An intercept replaces a request. It may apply it, also several times or later. An error replaces the response.
type intercept func(ctx context.Context, apply func()) error

// withoutWorkers runs f in fake time, before the scope is created.
func withoutWorkers(t *testing.T, f func(e *workersFixture)) {
	synctest.Test(t, func(t *testing.T) {
		e := &workersFixture{exclusiveFixture: &exclusiveFixture{T: t, store: punctualStore()}, table: engine.NewMemTable(jobIssuerID), faults: map[string][]intercept{}}
		e.table.Around = e.around
		e.g = e.worker(engine.Options{Logger: slog.New(slog.NewTextHandler(&e.warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		f(e)
	})
}

func withWorkers(t *testing.T, f func(e *workersFixture)) {
	withoutWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), workersScope, sharingFolders("out/"))), nil)
		f(e)
	})
}

func sharingFolders(prefixes ...string) engine.WorkersOptions {
	return engine.WorkersOptions{Issuer: jobIssuerID, Owns: owningFolders(prefixes...).Owns}
}

// worker returns the Guard of another process. It pauses for a tenth of a second after a failure.
func (e *workersFixture) worker(o engine.Options) *engine.Guard {
	o.Backoff = func(int) time.Duration { return 100 * time.Millisecond }
	o.Issuer = e.table.Of
	return engine.New(workersStore{e.store, e}, &o)
}

// openScope opens the scope in g, and waits until g must read the fence again.
func (e *workersFixture) openScope() *engine.SharedScope {
	e.Helper()
	s, err := e.g.SharedScope(e.Context(), workersScope)
	e.is(err, nil)
	time.Sleep(3 * time.Second)
	e.requests()
	return s
}

// next intercepts the next requests of a kind. A nil intercept lets one pass.
func (e *workersFixture) next(op string, intercepts ...intercept) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.faults[op] = intercepts
}

func (e *workersFixture) around(ctx context.Context, op string, apply func()) error {
	var first intercept
	e.mu.Lock()
	e.log = append(e.log, op)
	if queue := e.faults[op]; len(queue) > 0 {
		first = queue[0]
		e.faults[op] = queue[1:]
	}
	e.mu.Unlock()
	if first != nil {
		return first(ctx, apply)
	}
	apply()
	return nil
}

func failing(err error) intercept { return func(context.Context, func()) error { return err } }

// losingResponse applies a request, and losingRequest does not.
var (
	losingRequest  = failing(errNoAnswer)
	losingResponse = func(_ context.Context, apply func()) error {
		apply()
		return errNoAnswer
	}
)

// precededBy runs f just before the request is applied.
func precededBy(f func()) intercept {
	return func(_ context.Context, apply func()) error {
		f()
		apply()
		return nil
	}
}

// arrivingAfter applies a request after d, unless its sender has given up.
func arrivingAfter(d time.Duration) intercept {
	return func(ctx context.Context, apply func()) error {
		err := pool.Sleep(ctx, d)
		if err == nil {
			apply()
		}
		return err
	}
}

// heldIn gives no response, and leaves the request in *deliver.
func heldIn(deliver *func()) intercept {
	return func(_ context.Context, apply func()) error {
		*deliver = apply
		return errNoAnswer
	}
}

// requests returns those since the last call.
func (e *workersFixture) requests() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	log := e.log
	e.log = nil
	return log
}

// sent compares the requests since the last call, without the reads of the fence, which have no fixed place.
func (e *workersFixture) sent(want string) {
	e.Helper()
	e.deeplyEqual(strings.Join(slices.DeleteFunc(e.requests(), func(op string) bool { return op == "read" }), " "), want)
}

// sentOf compares the number of requests of one kind since the last call.
func (e *workersFixture) sentOf(op string, want int) {
	e.Helper()
	e.deeplyEqual(len(slices.DeleteFunc(e.requests(), func(other string) bool { return other != op })), want)
}

func (e *workersFixture) token(n int64) engine.Token {
	tok, err := engine.NewToken(jobIssuerID, workersScope, n)
	e.is(err, nil)
	return tok
}

// writeWith puts text at outputKey under token n, or deletes that key. The write id follows from n, as an event's does.
func (e *workersFixture) writeWith(ctx context.Context, g *engine.Guard, n int64, text string, o engine.PutOptions) (engine.Result, error) {
	o.WriteID = engine.WriteID{1, byte(n)}
	if text != noObject {
		return g.Put(ctx, e.token(n), outputKey, engine.Bytes([]byte(text)), &o)
	}
	return g.Delete(ctx, e.token(n), outputKey, &engine.DeleteOptions{Absent: true, WriteID: o.WriteID, Sequence: o.Sequence, Hook: o.Hook, DryRun: o.DryRun})
}

func (e *workersFixture) write(n int64, text string) error {
	return errorOf(e.writeWith(e.Context(), e.g, n, text, engine.PutOptions{}))
}

// writes checks the outcome of a write, and forgets its requests.
func (e *workersFixture) writes(n int64, text string, want engine.Outcome) {
	e.Helper()
	res, err := e.writeWith(e.Context(), e.g, n, text, engine.PutOptions{})
	e.is(err, nil)
	e.deeplyEqual(res.Outcome, want)
	e.holds(outputKey, text)
	e.requests()
}

// another makes a write in another process, whose requests are neither noted nor intercepted.
func (e *workersFixture) another(n int64, text string) {
	e.Helper()
	g := e.guard(&engine.Options{Issuer: e.table.Of})
	e.table.Around = nil
	defer func() { e.table.Around = e.around }()
	e.is(errorOf(e.writeWith(e.Context(), g, n, text, engine.PutOptions{})), nil)
}

func (e *workersFixture) record(n int64, state engine.State) engine.Record {
	return engine.Record{Issuer: jobIssuerID, Scope: workersScope, Number: n, Sequence: 1, WriteID: engine.WriteID{1, byte(n)}, State: state}
}

func itemKeyFor(id engine.IssuerID, key string) engine.ItemKey {
	return engine.ItemKey{Scope: workersScope, Name: fmt.Sprintf("key#%s#%x", id, sha256.Sum256([]byte(key)))}
}

var outputItem = itemKeyFor(jobIssuerID, outputKey)

func md5Text(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }

// attemptText returns the stored form of an attempt that is dead after that second of fake time.
func attemptText(dead int, names string) string {
	return strconv.FormatInt(fakeDate(dead).Unix(), 10) + " " + names
}

// plantAttempts gives the output an item with these attempts.
func (e *workersFixture) plantAttempts(version string, attempts ...string) {
	item := engine.ItemAttributes{"version": version}
	for i, a := range attempts {
		item["open_"+strconv.Itoa(i)] = a
	}
	e.table.Plant(outputItem, item)
}

// open compares the open attempts of the output.
func (e *workersFixture) open(want ...string) {
	e.Helper()
	var got []string
	item, _ := e.table.Stored(outputItem)
	for name, text := range item {
		if strings.HasPrefix(name, "open_") {
			got = append(got, text)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	e.deeplyEqual(fmt.Sprint(got), fmt.Sprint(want))
}

// within returns a context with a deadline, and cancelledAfter one without.
func (e *workersFixture) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(e.Context(), d)
	e.Cleanup(cancel)
	return ctx
}

func (e *workersFixture) cancelledAfter(d time.Duration) context.Context {
	ctx, cancel := context.WithCancel(e.Context())
	time.AfterFunc(d, cancel)
	return ctx
}

// says checks that the text of err has every part.
func (e *workersFixture) says(err error, parts ...string) {
	e.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			e.Fatalf("got %v, want an error that says %q", err, part)
		}
	}
}

// storedFence reads the fence as status does.
func (e *workersFixture) storedFence() *engine.ExclusiveScope {
	e.Helper()
	f, err := e.guard(nil).ExclusiveScope(e.Context(), "s3://mem/", workersScope)
	e.is(err, nil)
	return f
}

// fenceHas compares the fence's number, and its Quiet in seconds of fake time.
func (e *workersFixture) fenceHas(number int64, quiet int) {
	e.Helper()
	f := e.storedFence()
	e.deeplyEqual([]any{f.Workers, f.Owns, f.Number, fakeClock(f.Quiet)}, []any{true, []string{workersURL}, number, fakeClock(fakeDate(quiet))})
}

func (e *workersFixture) repair(floor int64) error {
	return errorOf(e.worker(engine.Options{}).RepairWorkers(e.Context(), e.token(floor), engine.WorkersRepair{Owns: []string{workersURL}}))
}

func (e *workersFixture) end() error {
	return errorOf(e.worker(engine.Options{}).EndWorkers(e.Context(), memHome, workersScope, jobIssuerID, []string{workersURL}))
}

// A workersStore passes its requests through [workersFixture.around].
type workersStore struct {
	*mems3.Store
	e *workersFixture
}

// passing makes a request of kind op, which the store applies even if ctx has ended by then.
func passing[T any](ctx context.Context, e *workersFixture, op string, do func(context.Context) (T, error)) (res T, err error) {
	if ctx.Err() != nil {
		return do(ctx)
	}
	if lost := e.around(ctx, op, func() { res, err = do(context.WithoutCancel(ctx)) }); lost != nil {
		var none T
		return none, lost
	}
	return res, err
}

func (s workersStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if engine.IsOwn(key) {
		return s.Store.Head(ctx, key, o)
	}
	obj, err := passing(ctx, s.e, "head", func(ctx context.Context) (engine.Object, error) { return s.Store.Head(ctx, key, o) })
	if s.e.undated {
		obj.Date = time.Time{}
	}
	return obj, err
}

func (s workersStore) Get(ctx context.Context, key string, o engine.ReadOptions) (obj engine.Object, body io.ReadCloser, err error) {
	if key != workersFenceKey {
		return s.Store.Get(ctx, key, o)
	}
	obj, err = passing(ctx, s.e, "read", func(ctx context.Context) (obj engine.Object, err error) {
		obj, body, err = s.Store.Get(ctx, key, o)
		return obj, err
	})
	return obj, body, err
}

func (s workersStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	op := "send"
	switch {
	case key == workersFenceKey:
		op = "change"
	case engine.IsOwn(key):
		return s.Store.Put(ctx, key, req)
	}
	body, err := io.ReadAll(io.NewSectionReader(req.Body.Reader(), 0, req.Body.Size()))
	s.e.is(err, nil)
	req.Body = engine.Bytes(body)
	return passing(ctx, s.e, op, func(ctx context.Context) (engine.PutResult, error) { return s.Store.Put(ctx, key, req) })
}

func (s workersStore) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	return passing(ctx, s.e, "send", func(ctx context.Context) (engine.PutResult, error) { return s.Store.DeleteWithin(ctx, key, req) })
}

func (s workersStore) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	if engine.IsOwn(up.Key) {
		return s.Store.CompleteUpload(ctx, up, req)
	}
	return passing(ctx, s.e, "send", func(ctx context.Context) (engine.PutResult, error) { return s.Store.CompleteUpload(ctx, up, req) })
}

// lockingStore is the profile of a store that may keep a write waiting for ten minutes.
func lockingStore(context.Context) (engine.Profile, error) {
	return engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true}, nil
}

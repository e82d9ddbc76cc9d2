package lincheck_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

// A fault is what can happen to one request.
type fault string

const (
	none        fault = "none"
	answerLost  fault = "answer lost"        // applied, and the client sees a reset
	requestLost fault = "request lost"       // not applied, and the client sees a reset
	late        fault = "late"               // the client sees a reset long before it arrives
	twice       fault = "twice"              // and a copy of it arrives later
	twiceLost   fault = "twice, answer lost" // the same, and the client sees a reset
	conflict    fault = "409"                // not applied
	err500      fault = "500"                // not applied
	did500      fault = "500 after applied"  // applied, but the answer says otherwise
	err503      fault = "503"                // not applied
	notSent     fault = "not sent"           // the connection was refused
	noRecord    fault = "metadata dropped"   // of a HEAD's answer or a PUT
	hidden      fault = "hidden retry"       // a proxy on the way sends it again, and passes on the second answer

	slowDown     fault = "SlowDown"               // not applied
	didSlowDown  fault = "SlowDown after applied" // the answer does not say which of the two it is
	lateSlowDown fault = "SlowDown, then applied" // this breaks an assumption
)

var (
	errReset    = errors.New("connection reset by peer")
	err5xx      = errors.New("500 InternalError")
	errSlowDown = fmt.Errorf("503 SlowDown: %w", engine.ErrAnswered)
)

// The weights of the faults. A third of the runs are calm, so that clients get
// far; a third are wild.
func weigh(level int, weights map[fault]int) []fault {
	var all []fault
	// Use a fixed order: map order would differ in each run.
	for _, f := range []fault{answerLost, requestLost, late, twice, twiceLost, conflict, err500, did500, err503, notSent, noRecord, hidden, slowDown, didSlowDown, lateSlowDown} {
		for range weights[f] * level {
			all = append(all, f)
		}
	}
	for len(all) < 100 {
		all = append(all, none)
	}
	return all
}

var (
	putFaults  = map[fault]int{answerLost: 4, requestLost: 3, late: 4, twice: 2, twiceLost: 2, conflict: 2, err500: 2, did500: 2, err503: 2, notSent: 1}
	headFaults = map[fault]int{requestLost: 3, err500: 3, notSent: 1}
	// sharedFaults are the putFaults that a shared scope tolerates. It assumes that no request arrives again after its final response.
	sharedFaults = map[fault]int{answerLost: 4, requestLost: 3, late: 4, twiceLost: 4, conflict: 2, err500: 2, did500: 2, err503: 2, notSent: 1}
)

// network is a Store behind a simulated network. Requests and answers take time and, depending
// on the seed, are lost, delayed or duplicated. A client that stops waiting does not stop its
// request.
type network struct {
	engine.Store
	seed       uint64
	puts, gets []fault
	met        map[fault]int
	trace      func(format string, args ...any)
	// limited holds late requests for minutes. onTheWay is a mistake in what a client
	// sends, or sends again.
	limited  bool
	onTheWay func(*lateRequest)
	// process, if set, is the only client of this network, which then counts its requests itself.
	process, sent int
	mu            sync.Mutex // guards met and sent: two requests may be simultaneous
}

// A lateRequest is a committing request as it arrives.
type lateRequest struct {
	condition engine.Condition
	metadata  map[string]string // nil for a completion
	now       time.Time
}

// held is how long a late request is in flight.
func (n *network) held(r *rand.Rand) time.Duration {
	if !n.limited {
		return 0
	}
	limit := 45 * time.Second
	if r.IntN(2) == 0 {
		limit = 15 * time.Minute
	}
	return time.Duration(r.Int64N(int64(limit)))
}

func (n *network) draw(ctx context.Context, faults []fault) (string, fault, *rand.Rand) {
	n.mu.Lock()
	defer n.mu.Unlock()
	q := lincheck.NextRequest(ctx)
	if n.sent++; n.process != 0 {
		q = lincheck.Request{Client: n.process, N: n.sent}
	}
	r := lincheck.Rand(n.seed, q.Client, q.Op, q.N)
	f := faults[r.IntN(len(faults))]
	n.met[f]++
	return fmt.Sprintf("client %d op %d request %d", q.Client, q.Op, q.N), f, r
}

// An answer is what comes back over the wire.
type answer struct {
	obj  engine.Object
	body io.ReadCloser
	put  engine.PutResult
	part engine.Part
	err  error
}

// send runs do on the store's side, with latency in both directions, and returns when the
// answer arrives and back, and returns when its answer is here or ctx ends.
func (n *network) send(ctx context.Context, f fault, r *rand.Rand, what string, do func() answer) answer {
	there, back, again := lincheck.Pause(r), lincheck.Pause(r), lincheck.Pause(r)
	reply := make(chan answer, 1)
	log := func(a answer) { n.trace("%s (%s): %v", what, f, a.err) }
	go func() {
		if err := map[fault]error{late: errReset, lateSlowDown: errSlowDown}[f]; err != nil {
			time.Sleep(there)
			reply <- answer{err: err}
			time.Sleep(back + again + n.held(r))
			log(do())
			return
		}
		time.Sleep(there)
		var a answer
		switch f {
		case requestLost:
			a.err = errReset
		case conflict:
			a.err = engine.ErrConflict
		case err500, err503:
			a.err = err5xx
		case slowDown:
			a.err = errSlowDown
		case notSent:
			a.err = engine.ErrNotSent
		default:
			a = do()
		}
		log(a)
		if f == hidden {
			time.Sleep(again)
			a = do()
			log(a)
		}
		time.Sleep(back)
		switch f {
		case answerLost, twiceLost:
			a = answer{err: errReset}
		case did500:
			a = answer{err: err5xx}
		case didSlowDown:
			a = answer{err: errSlowDown}
		}
		reply <- a
		if f == twice || f == twiceLost {
			time.Sleep(again + n.held(r))
			log(do())
		}
	}()
	select {
	case a := <-reply:
		return a
	case <-ctx.Done():
		return answer{err: ctx.Err()}
	}
}

// Head implements [engine.Store].
func (n *network) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	what, f, r := n.draw(ctx, n.gets)
	a := n.send(ctx, f, r, what+" HEAD", func() (a answer) {
		a.obj, a.err = n.Store.Head(context.Background(), key, opts)
		return a
	})
	if f == noRecord {
		a.obj.Metadata = nil
	}
	return a.obj, a.err
}

// Get implements [engine.Store].
func (n *network) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	what, f, r := n.draw(ctx, n.gets)
	a := n.send(ctx, f, r, what+" GET", func() (a answer) {
		a.obj, a.body, a.err = n.Store.Get(context.Background(), key, opts)
		return a
	})
	if f == noRecord {
		a.obj.Metadata = nil
	}
	return a.obj, a.body, a.err
}

// Put implements [engine.Store].
func (n *network) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := ctx.Err(); err != nil {
		return engine.PutResult{}, errors.Join(engine.ErrNotSent, err)
	}
	body := make([]byte, req.Body.Size()) // it may arrive when the caller is gone
	if _, err := io.ReadFull(req.Body.Reader(), body); err != nil {
		return engine.PutResult{}, err
	}
	req.Body = engine.ReaderAt(bytes.NewReader(body), int64(len(body)))
	req.Headers.Metadata = maps.Clone(req.Headers.Metadata)
	what, f, r := n.draw(ctx, n.puts)
	if f == noRecord {
		delete(req.Headers.Metadata, engine.RecordKey)
	}
	what = fmt.Sprintf("%s PUT %q if-match %q", what, body[:min(len(body), 6)], req.Condition.ETag())
	a := n.send(ctx, f, r, what, func() (a answer) {
		req := req
		n.arrives(&req.Condition, &req.Headers.Metadata)
		a.put, a.err = n.Store.Put(context.Background(), key, req)
		return a
	})
	return a.put, a.err
}

func (n *network) arrives(c *engine.Condition, metadata *map[string]string) {
	if n.onTheWay == nil {
		return
	}
	l := lateRequest{condition: *c, now: time.Now().UTC().Truncate(time.Second)}
	if metadata != nil {
		l.metadata = maps.Clone(*metadata)
	}
	n.onTheWay(&l)
	*c = l.condition
	if metadata != nil {
		*metadata = l.metadata
	}
}

// CreateUpload implements [engine.Store].
func (n *network) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	n.arrives(new(engine.Condition), &req.Headers.Metadata)
	return n.Store.CreateUpload(ctx, key, req)
}

// UploadPart implements [engine.Store].
func (n *network) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	what, f, r := n.draw(ctx, n.gets)
	a := n.send(ctx, f, r, fmt.Sprintf("%s PART %d", what, number), func() (a answer) {
		a.part, a.err = n.Store.UploadPart(context.Background(), up, number, body)
		return a
	})
	return a.part, a.err
}

// CompleteUpload implements [engine.Store].
func (n *network) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	what, f, r := n.draw(ctx, n.puts)
	what = fmt.Sprintf("%s COMPLETE if-match %q", what, req.Condition.ETag())
	a := n.send(ctx, f, r, what, func() (a answer) {
		req := req
		n.arrives(&req.Condition, nil)
		a.put, a.err = n.Store.CompleteUpload(context.Background(), up, req)
		return a
	})
	return a.put, a.err
}

// DeleteWithin implements [engine.Store].
func (n *network) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	what, f, r := n.draw(ctx, n.puts)
	a := n.send(ctx, f, r, what+" DELETE "+key, func() (a answer) {
		a.put, a.err = n.Store.DeleteWithin(context.Background(), key, req)
		return a
	})
	return a.put, a.err
}

// List implements [engine.Store].
func (n *network) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if engine.IsOwn(o.Prefix) { // the first claim looks for other scopes
		return n.Store.List(ctx, o)
	}
	panic("nobody deletes without the guard here")
}

// A run is the simulation of one seed.
type run struct {
	seed    uint64
	history *lincheck.History
	written []lincheck.Written
	met     map[fault]int
	trace   []string
}

// A subject is the system under test.
type subject struct {
	// writer creates one process's writer; nil for a Guard.
	writer func(s engine.Store, backoff func(int) time.Duration) lincheck.Writer
	// options makes the final changes to a write's options.
	options func(*rand.Rand, *engine.PutOptions)
	// puts and heads are faults in addition to the usual ones.
	puts, heads                map[fault]int
	losesRecords, hidesAnswers bool
	// ownItems is the mistake of giving each process its own key items.
	ownItems bool
	// limited: requests are delayed beyond their time limits, and most processes wait for a blocked key. ignoresLimits is
	// a store that accepts such requests.
	limited, ignoresLimits bool
	onTheWay               func(*lateRequest)
	// large: bodies have random parts, on a bucket whose ETags can come back. Half of the stores
	// refuse to complete an upload over an object that changed, as AWS does. sameBoundaries is
	// the mistake of cutting each body in the same place.
	large, sameBoundaries bool
	// size replaces the 6 MiB of large. process changes the options of each Guard, and front puts
	// a way to write before it.
	size    int
	process func(*engine.Options)
	front   func(*engine.Guard) lincheck.Writer
	// bucket makes the final changes to the store.
	bucket func(*mems3.Store)
	// meanwhile runs beside the clients, and waits as they do.
	meanwhile func(mem *mems3.Store, sleep func(time.Duration))
}

// source generates write ids. It is safe for concurrent use.
type source struct {
	mu sync.Mutex
	r  *rand.ChaCha8
}

func (s *source) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.r.Read(p)
}

// fixedBoundaries draws write ids as its reader does, and zero for each part size.
type fixedBoundaries struct{ io.Reader }

func (u fixedBoundaries) Read(p []byte) (int, error) {
	if len(p) == len(engine.WriteID{}) {
		return u.Reader.Read(p)
	}
	clear(p)
	return len(p), nil
}

const sharedName = "s"

// A sharedScope owns the bucket. Its fence and its key items are not behind the network.
type sharedScope struct {
	*sharedscope.Issuer
	root *mems3.Store
}

func newSharedScope(t *testing.T) *sharedScope {
	root := mems3.New()
	return &sharedScope{Issuer: sharedscope.New(t, root, engine.IssuerID{1}, sharedName), root: root}
}

// options returns o for a Guard that writes in the scope.
func (s *sharedScope) options(o engine.Options) *engine.Options {
	o.RootStore, o.Issuer, o.Waiting = s.root, s.Of, func(engine.Waiting) {}
	return &o
}

// simulate runs one seed in a bubble. Every wait uses the bubble's clock, and the seed sets
// its length down to the nanosecond: one thing happens at a time, and in the same order
// whenever the seed is run.
func simulate(t *testing.T, seed uint64, sub subject) *run {
	const key = "k"

	res := &run{seed: seed, met: make(map[fault]int)}
	synctest.Test(t, func(t *testing.T) {
		r := lincheck.Rand(seed)
		start := time.Now()
		mem := mems3.New()
		if r.IntN(2) == 0 {
			mem.Bucket.Versioning = engine.VersioningOn
		}
		mem.Bucket.DefaultSSE = []string{"", "", "AES256", "aws:kms"}[r.IntN(4)]
		mem.IgnoresLimits = sub.ignoresLimits
		if sub.large {
			mem.Bucket.DefaultSSE = ""
			mem.ConflictsAfterChange, mem.ForgetRefused = r.IntN(2) == 0, r.IntN(4) == 0
			mem.IdempotentUploads = mem.ConflictsAfterChange
		}
		if sub.bucket != nil {
			sub.bucket(mem)
		}
		level := r.IntN(3)
		with := func(a, b map[fault]int) map[fault]int {
			a = maps.Clone(a)
			maps.Copy(a, b)
			return a
		}
		var mu sync.Mutex
		net := &network{
			Store: mem, seed: seed, met: res.met, limited: sub.limited, onTheWay: sub.onTheWay,
			puts: weigh(level, with(sharedFaults, sub.puts)), gets: weigh(level, with(headFaults, sub.heads)),
			trace: func(format string, args ...any) {
				mu.Lock()
				defer mu.Unlock()
				res.trace = append(res.trace, fmt.Sprintf("%12v  ", time.Since(start))+fmt.Sprintf(format, args...))
			},
		}
		scope := newSharedScope(t)
		writers := make([]lincheck.Writer, 2+r.IntN(4))
		attempts := 2 + r.IntN(6)
		for i := range writers {
			delays := &source{r: rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24), byte(i), 1})}
			backoff := func(int) time.Duration {
				delays.mu.Lock()
				defer delays.mu.Unlock()
				return time.Duration(delays.r.Uint64() % uint64(30*time.Millisecond))
			}
			if sub.writer != nil {
				writers[i] = sub.writer(net, backoff)
				continue
			}
			ids := &source{r: rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24), byte(i), 2})}
			if sub.ownItems {
				scope = newSharedScope(t)
			}
			o := scope.options(engine.Options{MaxAttempts: attempts, Backoff: backoff, Rand: ids, AwaitKeys: sub.limited && i%3 > 0})
			if sub.sameBoundaries {
				o.Rand = fixedBoundaries{ids}
			}
			if sub.process != nil {
				sub.process(o)
			}
			g := engine.New(net, o)
			if writers[i] = g; sub.front != nil {
				writers[i] = sub.front(g)
			}
		}
		sleep := time.Sleep
		if sub.limited && r.IntN(2) == 0 { // so that earlier contents recur
			sleep = func(d time.Duration) { time.Sleep(600 * d) }
		}
		w := &lincheck.Workload{
			Seed: seed, Key: key, Writers: writers,
			Reader: engine.New(mem, nil), Readers: 2, Ops: 5,
			Issue:   func(ctx context.Context) (engine.Token, error) { return scope.Issue(ctx, sharedName) },
			Sleep:   sleep,
			Options: sub.options,
			Large:   sub.large,
			Size:    sub.size,
		}
		res.history = &lincheck.History{LosesRecords: sub.losesRecords, HidesAnswers: sub.hidesAnswers}
		var beside sync.WaitGroup
		if sub.meanwhile != nil {
			beside.Go(func() { sub.meanwhile(mem, sleep) })
		}
		if err := w.Run(t.Context(), res.history); err != nil {
			t.Error(err)
		}
		beside.Wait()
		time.Sleep(time.Hour) // whatever is still on its way arrives
		w.Read(t.Context(), res.history, len(writers)+w.Readers, 0, false)
		for _, v := range writesOf(mem, key) {
			got := lincheck.Written{Content: w.Content(v.Body)}
			if rec, err := engine.ParseRecord(v.Metadata[engine.RecordKey]); err == nil {
				got.Record = &rec
			}
			res.written = append(res.written, got)
		}
	})
	return res
}

// writesOf returns the writes that became the object at key. A resent request that keeps the ETag can be applied twice in a row,
// which changes nothing, and counts once.
func writesOf(mem *mems3.Store, key string) []mems3.Written {
	return slices.CompactFunc(slices.Clone(mem.Written(key)), func(a, b mems3.Written) bool {
		return maps.Equal(a.Metadata, b.Metadata) && bytes.Equal(a.Body, b.Body)
	})
}

package lincheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Writer is the system under test: an [*engine.Guard], or a faulty writer that the check
// should catch.
type Writer interface {
	Put(ctx context.Context, tok engine.Token, key string, body engine.Body, opts *engine.PutOptions) (engine.Result, error)
}

// A Workload is a set of clients that write and read one key. A client's actions depend on the
// seed, its identity and its progress. Its results depend on the other clients.
type Workload struct {
	Seed uint64
	Key  string
	// Writers are the processes: client i writes through Writers[i], and runs
	// a write of unknown outcome again through any of them.
	Writers []Writer
	// Readers is the number of read-only clients, which read through Reader.
	Reader  *engine.Guard
	Readers int
	// Ops is the number of ops per client, plus up to two more after unknown outcomes.
	Ops int
	// Issue takes a token from the issuer.
	Issue func(context.Context) (engine.Token, error)
	// Sleep makes a client wait, for up to a second; most waits are a few
	// milliseconds.
	Sleep func(time.Duration)
	// Options, if set, makes the final changes to a write's options.
	Options func(*rand.Rand, *engine.PutOptions)
	// Large makes each body that is not empty 6 MiB long, the least that can be cut into random parts.
	Large bool
	// Size, if set, is the length of each body that is not empty, instead.
	Size int
}

// bodies holds the bytes of each content, by size.
var bodies sync.Map

// bytes returns the bytes of a content.
func (w *Workload) bytes(content string) []byte {
	size := w.Size
	if size == 0 && w.Large {
		size = 6 << 20
	}
	if size <= 1 {
		return []byte(content)
	}
	type sized struct {
		content string
		size    int
	}
	b, ok := bodies.Load(sized{content, size})
	if !ok {
		b, _ = bodies.LoadOrStore(sized{content, size}, bytes.Repeat([]byte(content), size))
	}
	return b.([]byte)
}

// Content is the name of an object's bytes in the history.
func (w *Workload) Content(b []byte) string {
	if !w.Large && w.Size == 0 {
		return string(b)
	}
	for _, content := range contents {
		if bytes.Equal(b, w.bytes(content)) {
			return content
		}
	}
	return fmt.Sprintf("%d bytes that nobody wrote", len(b))
}

// Request says which client and which of its ops a context's request belongs
// to, and counts the requests of that op.
type Request struct{ Client, Op, N int }

type requestKey struct{}

// counting guards the counts: an op sends its parts at the same time.
var counting sync.Mutex

// NextRequest identifies the request that ctx belongs to, for stores that inject faults. It
// returns the zero Request if ctx is not from a Workload.
func NextRequest(ctx context.Context) Request {
	r, ok := ctx.Value(requestKey{}).(*Request)
	if !ok {
		return Request{}
	}
	counting.Lock()
	defer counting.Unlock()
	r.N++
	return *r
}

// Rand returns the random source for one actor in one run. The same seed gives the same
// numbers, whatever else happens.
func Rand(seed uint64, who ...int) *rand.Rand {
	h := seed
	for _, n := range who {
		h = rand.NewPCG(h, uint64(n)).Uint64()
	}
	return rand.New(rand.NewPCG(seed, h))
}

// Pause returns a random delay: usually short, sometimes as long as for a stopped process.
func Pause(r *rand.Rand) time.Duration {
	limit := 4 * time.Millisecond
	switch n := r.IntN(100); {
	case n >= 92:
		limit = time.Second
	case n >= 75:
		limit = 40 * time.Millisecond
	}
	return time.Duration(1 + r.Int64N(int64(limit)))
}

// contents repeat, and have the same length where they differ, so that neither bytes nor size
// tell two writes apart.
var contents = []string{"", "A", "B"}

// A write holds everything that defines one logical write.
type write struct {
	token   engine.Token
	content string
	opts    engine.PutOptions
}

// shared is the state that the clients of one run share.
type shared struct {
	mu   sync.Mutex
	last *write // the last write that anybody began
}

// Run runs the workload and records the clients' results in h. It returns when every client
// has finished; requests may still be in flight.
func (w *Workload) Run(ctx context.Context, h *History) error {
	var s shared
	var wg sync.WaitGroup
	errs := make([]error, len(w.Writers))
	for i := range w.Writers {
		wg.Go(func() { errs[i] = w.write(ctx, h, &s, i) })
	}
	for i := range w.Readers {
		wg.Go(func() {
			for op := range w.Ops {
				r := Rand(w.Seed, len(w.Writers)+i, op)
				w.Sleep(Pause(r))
				w.Read(ctx, h, len(w.Writers)+i, op, r.IntN(4) == 0)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// write runs one writer.
func (w *Workload) write(ctx context.Context, h *History, s *shared, client int) error {
	var own *write
	for op := range w.Ops {
		r := Rand(w.Seed, client, op)
		w.Sleep(Pause(r))
		next, err := w.choose(ctx, r, s, own)
		if err != nil {
			return err
		}
		own = next
		s.mu.Lock()
		s.last = own
		s.mu.Unlock()
		w.Sleep(Pause(r)) // an owner that is slow to begin
		for range 3 {
			done := w.put(ctx, h, r, client, op, own)
			// Keep the id that identifies the write, even if the Guard generated it.
			s.mu.Lock()
			own.opts.WriteID = done.Offered.WriteID
			s.mu.Unlock()
			if engine.ReasonOf(done.Err) != engine.ErrOutcomeUnknown || r.IntN(3) == 0 {
				break
			}
			w.Sleep(Pause(r))
		}
	}
	return nil
}

// choose decides what a writer does next. Usually it behaves correctly: it takes a token and
// writes, or writes again under its current token. Sometimes it makes a human mistake: it runs
// a write twice, miscounts or shares a token.
func (w *Workload) choose(ctx context.Context, r *rand.Rand, s *shared, own *write) (*write, error) {
	next := write{content: contents[r.IntN(len(contents))]}
	next.opts.Sequence = 1 + r.Int64N(2)
	if r.IntN(2) == 0 {
		var id [16]byte
		for i := range id {
			id[i] = byte(r.Uint32())
		}
		next.opts.WriteID = id
	}
	next.opts.ExpectAbsent = r.IntN(4) == 0
	next.opts.CreateOnly = r.IntN(20) == 0
	if r.IntN(5) > 0 {
		next.opts.SSE = "aws:kms"
	}
	if w.Options != nil {
		w.Options(r, &next.opts)
	}
	s.mu.Lock()
	other := s.last
	if other != nil {
		o := *other
		other = &o
	}
	s.mu.Unlock()
	switch n := r.IntN(100); {
	case own == nil || other == nil || n < 45:
		tok, err := w.Issue(ctx)
		next.token = tok
		return &next, err
	case n < 65: // the next write under its own token
		next.token = own.token
		next.opts.Sequence = own.opts.Sequence + 1
	case n < 72: // its own number again, for another write
		next.token = own.token
		next.opts.Sequence = own.opts.Sequence
	case n < 80: // its own write again
		again := *own
		return &again, nil
	case n < 88: // somebody's last write again
		return other, nil
	case n < 94: // somebody's token, under a number of its own choice
		next.token = other.token
	default: // somebody's write again, with different bytes
		other.content = next.content
		return other, nil
	}
	return &next, nil
}

// put runs one write, through the client's own process or another, sometimes with a short timeout.
func (w *Workload) put(ctx context.Context, h *History, r *rand.Rand, client, op int, wr *write) *Op {
	ctx = context.WithValue(ctx, requestKey{}, &Request{Client: client, Op: op})
	if r.IntN(6) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, Pause(r))
		defer cancel()
	}
	writer := w.Writers[client]
	if r.IntN(4) == 0 {
		writer = w.Writers[r.IntN(len(w.Writers))]
	}
	opts := wr.opts
	return h.record(client, "put", func(o *Op) {
		o.Content = wr.content
		res, err := writer.Put(ctx, wr.token, w.Key, engine.Bytes(w.bytes(wr.content)), &opts)
		o.Offered = res.Record
		o.Outcome = res.Outcome
		o.Previous = res.Previous
		o.Err = err
	})
}

// Read reads the key once and records the read in the history.
func (w *Workload) Read(ctx context.Context, h *History, client, op int, statOnly bool) {
	ctx = context.WithValue(ctx, requestKey{}, &Request{Client: client, Op: op})
	kind := "get"
	if statOnly {
		kind = "stat"
	}
	h.record(client, kind, func(o *Op) {
		var info engine.Info
		if statOnly {
			info, o.Err = w.Reader.Stat(ctx, w.Key)
		} else {
			var body io.ReadCloser
			if info, body, o.Err = w.Reader.Get(ctx, w.Key, nil); o.Err == nil {
				b := bytes.NewBuffer(make([]byte, 0, info.Size+bytes.MinRead))
				_, o.Err = b.ReadFrom(body)
				o.Err = errors.Join(o.Err, body.Close())
				o.Content = w.Content(b.Bytes())
			}
		}
		o.Record = info.Record
		o.Found = o.Err == nil
		if errors.Is(o.Err, engine.ErrNotFound) {
			o.Err = nil
		}
	})
}

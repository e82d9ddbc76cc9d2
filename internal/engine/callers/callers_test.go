// Package callers tests the library as ordinary programs call it. It is apart from the tests of package engine,
// whose imports end up in the go.sum of every module that uses that package.
package callers

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/worker"
)

var (
	exactSeed  = flag.Uint64("exact.seed", 1, "the first seed of TestNilMeansExactBytes")
	exactSeeds = flag.Uint64("exact.seeds", testsize.Pick[uint64](12, 120), "how many seeds it runs")
)

// Each call that takes a reader or a writer meets one fault at a random byte. If it fails, the caller rewinds
// and retries, unless the error forbids that. A nil error must then mean the exact bytes. Calls that copy,
// publish or complete parts also meet a short body, a changing file or a reused write id.
func TestNilMeansExactBytes(t *testing.T) {
	content := noise.Bytes(1, 12<<20)
	for name, call := range byteCalls {
		t.Run(name, func(t *testing.T) {
			for seed := *exactSeed; seed < *exactSeed+*exactSeeds; seed++ {
				synctest.Test(t, func(t *testing.T) {
					defer time.Sleep(time.Minute) // for leftover reads
					tr := newByteTrial(t, seed, content)
					got, err := tr.attempt(call)
					if forbidsRetry(err) && tr.stall > time.Second {
						return
					}
					if err != nil && !forbidsRetry(err) {
						got, err = tr.attempt(call)
					}
					exact := bytes.Equal(got, tr.content) || (tr.mayReadShorter && bytes.Equal(got, tr.shorter))
					if err != nil || !exact {
						t.Errorf("seed %d: got %d bytes of %d: %v", seed, len(got), len(tr.content), err)
					}
				})
			}
		})
	}
}

// newGuard returns a Guard of a new shared scope, which owns the bucket. Its fence is in a store of its own.
func newGuard(t *testing.T, s engine.Store) *engine.Guard {
	root := mems3.New()
	iss := sharedscope.New(t, root, engine.IssuerID{1}, "scope")
	return engine.New(s, &engine.Options{Backoff: func(int) time.Duration { return 0 }, RootStore: root, Issuer: iss.Of})
}

// newOwner is newGuard for an exclusive scope. It returns tok as a token of that scope.
func newOwner(t *testing.T, s engine.Store, tok engine.Token) (*engine.Guard, engine.Token) {
	root := mems3.New()
	g := engine.New(s, &engine.Options{Backoff: func(int) time.Duration { return 0 }, RootStore: root})
	_, err := engine.New(root, nil).MakeExclusive(t.Context(), tok.Scope(), engine.ExclusiveOptions{Issuer: tok.Issuer(), Owns: []string{s.URL("")}})
	if err == nil {
		tok, err = tok.Exclusive(g.Home())
	}
	if err != nil {
		t.Fatal(err)
	}
	return g, tok
}

// A fixedIssuer gives every event the same token.
type fixedIssuer struct {
	*sharedscope.Issuer
	tok engine.Token
}

func (i fixedIssuer) IssueFor(context.Context, string, string) (engine.Token, error) {
	return i.tok, nil
}

// newJob returns a job with this token, in the scope of a Guard from newGuard.
func newJob(t *testing.T, g *engine.Guard, tok engine.Token) *worker.Job {
	iss, _ := g.Options().Issuer(t.Context(), tok.Scope())
	w := worker.New(front.Guard(g), fixedIssuer{iss.(*sharedscope.Issuer), tok}, tok.Scope(), &worker.Options{Logger: slog.New(slog.DiscardHandler)})
	job, err := w.Begin(t.Context(), "event")
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func token(t *testing.T, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(engine.IssuerID{1}, "scope", n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

func forbidsRetry(err error) bool {
	return err != nil && strings.Contains(err.Error(), "must not be reused")
}

// byteCalls return the bytes that they have stored or received.
var byteCalls = map[string]func(*byteAttempt) ([]byte, error){
	"Put": func(a *byteAttempt) ([]byte, error) {
		return a.stored(a.g.Put(a.ctx, a.tok, "k", a.body(), &a.opts))
	},
	"PutStream": func(a *byteAttempt) ([]byte, error) {
		return a.stored(a.g.PutStream(a.ctx, a.tok, "k", a, &a.opts))
	},
	"Session.Put": func(a *byteAttempt) ([]byte, error) {
		a.own()
		s, err := a.g.ResumeSession(a.ctx, a.tok, nil)
		if err != nil {
			return nil, err
		}
		return a.stored(s.Put(a.ctx, "k", a.body(), &a.opts))
	},
	"SendPart": func(a *byteAttempt) ([]byte, error) {
		a.own()
		p, err := a.g.NewParts(a.ctx, a.tok, "k", &a.opts)
		if err != nil {
			return nil, err
		}
		part, err := p.SendPart(a.ctx, 1, a, int64(len(a.content)))
		if err != nil {
			return nil, err
		}
		return a.stored(p.Complete(a.ctx, []engine.Part{part}, nil))
	},
	"Job.Put": func(a *byteAttempt) ([]byte, error) {
		return a.storedByJob(a.job().Put(a.ctx, "k", a.body(), a.jobOptions()))
	},
	"Job.PutStream": func(a *byteAttempt) ([]byte, error) {
		return a.storedByJob(a.job().PutStream(a.ctx, "k", a, a.jobOptions()))
	},
	"Job.PutStream at a folder marker": func(a *byteAttempt) ([]byte, error) {
		return a.storedByJob(a.job().PutStream(a.ctx, "k/", a, a.jobOptions()))
	},
	"Job.PutStream that drains": func(a *byteAttempt) ([]byte, error) {
		a.write("newer", 100+a.tok.Number(), nil)
		drained := new(bytes.Buffer)
		if _, err := a.job().PutStream(a.ctx, "newer", io.TeeReader(a, drained), a.jobOptions()); err != nil {
			return nil, err
		}
		return drained.Bytes(), nil
	},
	"Publish": func(a *byteAttempt) ([]byte, error) {
		return a.published(publish.New(front.Guard(a.g)).Publish(a.ctx, a.tok, "set", a.files(), nil))
	},
	"Job.Publish": func(a *byteAttempt) ([]byte, error) {
		return a.published(a.job().Publish(a.ctx, "set", a.files(), nil))
	},
	"Publish of a changing file": func(a *byteAttempt) ([]byte, error) {
		a.changing = true
		return a.published(publish.New(front.Guard(a.g)).Publish(a.ctx, a.tok, "set", a.files(), &publish.Options{PartSize: a.opts.PartSize, SSE: a.opts.SSE}))
	},
	"Copy from another store": func(a *byteAttempt) ([]byte, error) {
		from := engine.CopyFrom{Key: "source", Store: a.otherBucket()}
		return a.stored(a.g.Copy(a.ctx, a.tok, "k", from, &engine.CopyOptions{PutOptions: a.opts}))
	},
	"Move from another store": func(a *byteAttempt) ([]byte, error) {
		o := &engine.MoveOptions{CopyOptions: engine.CopyOptions{PutOptions: a.opts}, From: newGuard(a.t, a.otherBucket())}
		copied, _, err := a.g.Move(a.ctx, a.tok, "k", "source", o)
		return a.stored(copied, err)
	},
	"Copy with a reused id": func(a *byteAttempt) ([]byte, error) {
		a.write("source", a.tok.Number(), a.content)
		a.reuseID()
		return a.stored(a.g.Copy(a.ctx, a.tok, "k", engine.CopyFrom{Key: "source"}, &engine.CopyOptions{PutOptions: a.opts}))
	},
	"Move with a reused id": func(a *byteAttempt) ([]byte, error) {
		a.write("source", a.tok.Number()-1, a.content)
		a.reuseID()
		copied, _, err := a.g.Move(a.ctx, a.tok, "k", "source", &engine.MoveOptions{CopyOptions: engine.CopyOptions{PutOptions: a.opts}})
		return a.stored(copied, err)
	},
	"staged parts with a reused id": func(a *byteAttempt) ([]byte, error) {
		a.own()
		a.opts.Stage = true
		a.opts.WriteID = engine.WriteID{1}
		p, err := a.g.NewParts(a.ctx, a.tok, "k", &a.opts)
		if err != nil {
			return nil, err
		}
		part, err := p.SendPart(a.ctx, 1, bytes.NewReader(a.content), int64(len(a.content)))
		if a.reuseID() && a.fault%2 == 0 {
			err = errors.Join(err, p.Abort(a.ctx))
		}
		if err != nil {
			return nil, err
		}
		return a.stored(p.Complete(a.ctx, []engine.Part{part}, nil))
	},
	"Compare": func(a *byteAttempt) ([]byte, error) {
		a.write("compared", a.tok.Number(), a.content)
		_, same, known, err := a.g.Compare(a.ctx, "compared", a.body())
		if known && !same {
			return nil, err
		}
		return a.content, err
	},
	"Get": func(a *byteAttempt) ([]byte, error) {
		_, body, err := a.reader().Get(a.ctx, "k", &engine.GetOptions{Resume: true})
		if err != nil {
			return nil, err
		}
		defer body.Close()
		return io.ReadAll(body)
	},
	"Download": func(a *byteAttempt) ([]byte, error) {
		f, err := os.Create(filepath.Join(a.t.TempDir(), "k"))
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if _, err := a.reader().Download(a.ctx, "k", f, a.downloadOptions()); err != nil {
			return nil, err
		}
		return os.ReadFile(f.Name())
	},
	"DownloadFile": func(a *byteAttempt) ([]byte, error) {
		dir, err := os.OpenRoot(a.t.TempDir())
		if err != nil {
			return nil, err
		}
		defer dir.Close()
		if _, err := dirsync.DownloadFile(a.ctx, a.reader(), "k", dir, "k", a.downloadOptions()); err != nil {
			return nil, err
		}
		return dir.ReadFile("k")
	},
}

// The faults of a byteTrial.
const (
	cancelCall = iota
	failRead
	refuseRequests
	replaceObject
	byteFaults
)

// A byteTrial is one file, one bucket and one fault.
type byteTrial struct {
	t                *testing.T
	store            *mems3.Store
	g                *engine.Guard
	opts             engine.PutOptions
	content, shorter []byte
	mayReadShorter   bool
	number           int64

	fault      uint64
	untilFault atomic.Int64  // in bytes
	stall      time.Duration // of the Read that meets the fault
	struck     atomic.Bool
	refusing   atomic.Bool

	mu   sync.Mutex
	file *bytes.Reader
}

func newByteTrial(t *testing.T, seed uint64, content []byte) *byteTrial {
	random := rand.New(rand.NewPCG(seed, 0))
	size := 1000 + random.IntN(200_000)
	if seed%5 < 2 { // in parts
		size = len(content) - random.IntN(4<<20)
	}
	tr := &byteTrial{
		t: t, store: mems3.New(), content: content[:size], shorter: content[1 : size/20], number: 10, fault: seed % byteFaults,
		opts:  engine.PutOptions{PartSize: engine.MinPart, SSE: "aws:kms"},
		stall: []time.Duration{0, 300 * time.Millisecond, 5 * time.Second}[seed%3],
	}
	tr.untilFault.Store(random.Int64N(int64(size)))
	tr.store.Before = func(op, _ string) error {
		if op == "upload-part" { // so that a part fails while the next is read
			time.Sleep(50 * time.Millisecond)
		}
		if tr.refusing.Load() {
			return engine.ErrDenied
		}
		return nil
	}
	tr.g = newGuard(t, tr.store)
	return tr
}

// attempt rewinds the file, and makes the call with a new token.
func (tr *byteTrial) attempt(call func(*byteAttempt) ([]byte, error)) ([]byte, error) {
	tr.mu.Lock()
	tr.file = bytes.NewReader(tr.content)
	tr.mu.Unlock()
	tr.refusing.Store(false)
	tr.number++
	a := &byteAttempt{byteTrial: tr, tok: token(tr.t, tr.number)}
	a.ctx, a.cancel = context.WithCancel(tr.t.Context())
	defer a.returned.Store(true)
	return call(a)
}

// write is another program's write.
func (tr *byteTrial) write(key string, number int64, content []byte) {
	_, err := newGuard(tr.t, tr.store).Put(tr.t.Context(), token(tr.t, number), key, engine.Bytes(content), &engine.PutOptions{SSE: "aws:kms"})
	if err != nil {
		tr.t.Error(err)
	}
}

// A byteAttempt is one call, and that call's view of the file.
type byteAttempt struct {
	*byteTrial
	tok      engine.Token
	ctx      context.Context
	cancel   context.CancelFunc
	returned atomic.Bool
	changing bool // the file's first read differs from the later ones, in place of the trial's fault
}

// own moves the attempt to an exclusive scope.
func (a *byteAttempt) own() { a.g, a.tok = newOwner(a.t, a.store, a.tok) }

// due counts n bytes, and reports whether they meet the fault.
func (a *byteAttempt) due(n int) bool { return a.untilFault.Add(-int64(n)) < 0 && !a.struck.Swap(true) }

// pass counts n bytes, and causes the fault if it is due.
func (a *byteAttempt) pass(n int) (struck bool, err error) {
	a.progress(0)
	if !a.due(n) {
		return false, nil
	}
	switch a.fault {
	case cancelCall:
		a.cancel()
	case failRead:
		err = io.ErrUnexpectedEOF
	case refuseRequests:
		a.refusing.Store(true)
	case replaceObject:
		a.write("k", 2, a.shorter)
	}
	return true, err
}

func (a *byteAttempt) progress(int64) {
	if a.returned.Load() {
		a.t.Error("a read or a callback began after the call had returned")
	}
}

// Read is slow, and takes its bytes at the end, as a read from a network disk does.
func (a *byteAttempt) Read(p []byte) (int, error) {
	p = p[:min(len(p), len(a.content)/10)]
	struck, err := a.pass(len(p))
	time.Sleep(40 * time.Millisecond)
	if struck {
		time.Sleep(a.stall)
	}
	if err != nil {
		return 0, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.file.Read(p)
}

func (a *byteAttempt) ReadAt(p []byte, off int64) (int, error) {
	if a.changing {
		n, err := bytes.NewReader(a.content).ReadAt(p, off)
		if a.due(n) {
			p[0]++
		}
		return n, err
	}
	if _, err := a.pass(len(p)); err != nil {
		return 0, err
	}
	return bytes.NewReader(a.content).ReadAt(p, off)
}

func (a *byteAttempt) body() engine.Body { return engine.ReaderAt(a, int64(len(a.content))) }

func (a *byteAttempt) files() []publish.File {
	return []publish.File{{Name: "k", Open: func() (engine.Body, func() error, error) { return a.body(), nil, nil }}}
}

func (a *byteAttempt) job() *worker.Job { return newJob(a.t, a.g, a.tok) }

func (a *byteAttempt) stored(res engine.Result, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return a.store.Newest(res.Key).Body, nil
}

func (a *byteAttempt) published(set publish.Published, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	stored := a.store.Newest(set.Files[0].Key("set"))
	if stored.Checksum != set.Files[0].Checksum {
		return nil, nil // no reader accepts it
	}
	return stored.Body, nil
}

// reuseID gives the call a write id. At the first attempt, which it reports, that id has written another size.
func (a *byteAttempt) reuseID() (first bool) {
	a.opts.WriteID = engine.WriteID{1}
	if a.struck.Swap(true) {
		return false
	}
	if _, err := a.g.Put(a.ctx, a.tok, "k", engine.Bytes(a.shorter), &a.opts); err != nil {
		a.t.Error(err)
	}
	return true
}

// otherBucket returns a bucket that has the file at the key "source", and cuts a body short at the fault.
func (a *byteAttempt) otherBucket() engine.Store {
	store := mems3.New()
	if _, err := newGuard(a.t, store).Put(a.ctx, token(a.t, 1), "source", engine.Bytes(a.content), &a.opts); err != nil {
		a.t.Error(err)
	}
	return shortResponses{store, a}
}

type shortResponses struct {
	engine.Store
	a *byteAttempt
}

func (s shortResponses) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	if !s.a.struck.Swap(true) {
		body = io.NopCloser(io.LimitReader(body, s.a.untilFault.Load()))
	}
	return obj, body, err
}

// reader stores the file, and returns a Guard whose responses meet the fault.
func (a *byteAttempt) reader() *engine.Guard {
	if len(a.store.Written("k")) == 0 {
		a.write("k", 1, a.content)
	}
	a.mayReadShorter = a.fault == replaceObject
	return newGuard(a.t, faultyResponses{a.store, a})
}

func (a *byteAttempt) downloadOptions() *engine.DownloadOptions {
	return &engine.DownloadOptions{PartSize: int64(len(a.content) / 8), Concurrency: 2, Progress: a.progress}
}

type faultyResponses struct {
	engine.Store
	a *byteAttempt
}

func (s faultyResponses) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	return obj, faultyResponse{body, s.a}, err
}

// A faultyResponse is interrupted at the fault.
type faultyResponse struct {
	io.ReadCloser
	a *byteAttempt
}

func (r faultyResponse) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if struck, _ := r.a.pass(n); struck {
		return n / 2, io.ErrUnexpectedEOF
	}
	return n, err
}

// Programs pass math.MaxInt to mean "no limit".
func TestUnlimitedConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		g, tok := newOwner(t, mems3.New(), token(t, 1))
		defer g.Release(ctx)
		large := make([]byte, 2*engine.MinPart)
		o := &engine.PutOptions{PartSize: engine.MinPart, Concurrency: math.MaxInt}
		_, putErr := g.Put(ctx, tok, "a", engine.Bytes(large), o)
		_, streamErr := g.PutStream(ctx, tok, "b", bytes.NewReader(large), o)
		errs := []error{putErr, streamErr}
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{"c": {}}); err != nil {
			t.Fatal(err)
		}
		for _, err := range dirsync.Upload(ctx, g, tok, dirsync.Dir(dir), "", &dirsync.UploadOptions{Concurrency: math.MaxInt}) {
			errs = append(errs, err)
		}
		keys := ""
		for info, err := range g.Walk(ctx, "", &engine.WalkOptions{Concurrency: math.MaxInt}) {
			keys += info.Key
			errs = append(errs, err)
		}
		if err := errors.Join(errs...); err != nil || keys != "abc" {
			t.Errorf("listed %q: %v", keys, err)
		}
	})
}

func (a *byteAttempt) jobOptions() *guard.PutOptions {
	return &guard.PutOptions{PartSize: a.opts.PartSize, SSE: a.opts.SSE}
}

func (a *byteAttempt) storedByJob(res guard.Result, err error) ([]byte, error) {
	return a.stored(res, err)
}

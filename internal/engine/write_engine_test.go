package engine_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

var updateEngine = flag.Bool("engine.update", false, "write testdata/engine.json")

// An engineFixture is one situation that the engine encounters. It is the store of the Guard under
// test, and records each request and each result.
type engineFixture struct {
	*mems3.Store
	t       *testing.T
	ctx     context.Context
	cancel  context.CancelFunc
	options engine.Options
	guard   *engine.Guard
	began   time.Time
	// skew is added to the Date of each observation.
	skew time.Duration

	mu     sync.Mutex
	lines  []string
	faults map[string][]fault
}

// A fault stands in for one request; do makes it.
type fault func(ctx context.Context, do func() error) error

func passes(_ context.Context, do func() error) error { return do() }

func fails(err error) fault { return func(context.Context, func() error) error { return err } }

var errHungUp = errors.New("hung up")

func unanswered(_ context.Context, do func() error) error { return errors.Join(do(), errHungUp) }

func hangs(ctx context.Context, _ func() error) error { <-ctx.Done(); return ctx.Err() }

func after(f func(), then fault) fault {
	return func(ctx context.Context, do func() error) error { f(); return then(ctx, do) }
}

// next sets what happens to the next requests of a kind.
func (s *engineFixture) next(kind string, faults ...fault) { s.faults[kind] = faults }

func (s *engineFixture) say(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, fmt.Sprint(time.Since(s.began), " ")+strings.TrimSpace(fmt.Sprintf(format, args...)))
}

func (s *engineFixture) request(ctx context.Context, kind, about string, do func() error) error {
	s.say("%s %s", kind, about)
	f := passes
	s.mu.Lock()
	if all := s.faults[kind]; len(all) > 0 {
		f, s.faults[kind] = all[0], all[1:]
	}
	s.mu.Unlock()
	return f(ctx, do)
}

func (s *engineFixture) Settings(ctx context.Context) (engine.Settings, error) {
	return s.Bucket, s.request(ctx, "settings", "", ctx.Err)
}

func (s *engineFixture) Head(ctx context.Context, key string, o engine.HeadOptions) (obj engine.Object, err error) {
	err = s.request(ctx, "head", "", func() (err error) { obj, err = s.Store.Head(ctx, key, o); return err })
	obj.Date = obj.Date.Add(s.skew)
	return obj, err
}

func conditionText(c engine.Condition) string {
	if c.Absent() {
		return "if absent, within " + c.Limit().For.String()
	}
	return "if match, within " + c.Limit().For.String()
}

func (s *engineFixture) Put(ctx context.Context, key string, r engine.PutRequest) (res engine.PutResult, err error) {
	if _, err := io.Copy(io.Discard, r.Body.Reader()); err != nil {
		return res, err
	}
	about := fmt.Sprint(conditionText(r.Condition), " ", slices.Sorted(maps.Keys(r.Headers.Metadata)))
	err = s.request(ctx, "put", about, func() (err error) { res, err = s.Store.Put(ctx, key, r); return err })
	return res, err
}

func (s *engineFixture) DeleteWithin(ctx context.Context, key string, r engine.DeleteRequest) (res engine.PutResult, err error) {
	err = s.request(ctx, "delete", "within "+r.Limit.For.String(), func() (err error) { res, err = s.Store.DeleteWithin(ctx, key, r); return err })
	return res, err
}

func (s *engineFixture) AbortUpload(ctx context.Context, up engine.Upload) error {
	return s.request(ctx, "abort", "", func() error { return s.Store.AbortUpload(ctx, up) })
}

func (s *engineFixture) CompleteUpload(ctx context.Context, up engine.Upload, r engine.CompleteRequest) (res engine.PutResult, err error) {
	err = s.request(ctx, "complete", conditionText(r.Condition), func() (err error) { res, err = s.Store.CompleteUpload(ctx, up, r); return err })
	return res, err
}

func (s *engineFixture) profile(p engine.Profile) {
	s.options.Profile = func(context.Context) (engine.Profile, error) { return p, nil }
}

// g is the Guard under test, with the options as they are at the first call.
func (s *engineFixture) g() *engine.Guard {
	if s.guard == nil {
		s.guard = sharing(s, s.options)
	}
	return s.guard
}

// others write the bodies, under the numbers from n on.
func (s *engineFixture) others(n int64, bodies ...string) {
	for i, body := range bodies {
		mustPut(s.t, newGuard(s.Store), n+int64(i), "k", body, nil)
	}
}

// repaired raises the scope's floor to 9.
func (s *engineFixture) repaired() {
	if err := repairTo(s.t, s.Store, 9); err != nil {
		s.t.Error(err)
	}
}

// put writes "a" under the number n.
func (s *engineFixture) put(n int64, o engine.PutOptions) {
	s.result(s.g().Put(s.ctx, token(s.t, n), "k", engine.Bytes([]byte("a")), &o))
}

func (s *engineFixture) result(res engine.Result, err error) {
	text := fmt.Sprintf("= %d requests: %s", res.Requests, res.Outcome)
	if err != nil {
		text = fmt.Sprintf("= %d requests: %v", res.Requests, err)
	}
	if errors.Is(err, context.Canceled) {
		text += " [canceled]"
	}

	if r, ok := errors.AsType[*engine.Refusal](err); ok {
		text += fmt.Sprintf(" [key %s, offered %d]", r.Key, r.Offered.Number)
		if !r.SettledFrom.IsZero() {
			text += fmt.Sprint(" settled at ", r.SettledFrom.Sub(s.began))
		}
	}
	s.say("%s", text)
}

// TestEngine compares, for each situation, every request that the engine makes, its time on
// a simulated clock, and the result with testdata/engine.json. Unless a case says otherwise,
// the bucket is an ordinary one that is proven to refuse late requests.
func TestEngine(t *testing.T) {
	type o = engine.PutOptions
	kms, denied, lost := o{SSE: "aws:kms"}, fails(engine.ErrDenied), fails(errHungUp)
	moved := fails(engine.ErrPreconditionFailed)
	large := engine.Bytes(make([]byte, 6<<20))
	putLarge := func(s *engineFixture, n int64, o o) { s.result(s.g().Put(s.ctx, token(s.t, n), "k", large, &o)) }
	got := make(map[string][]string)
	for name, play := range map[string]func(*engineFixture){
		"create, then the same bytes twice": func(s *engineFixture) { s.put(1, o{}); s.put(2, o{}); s.put(3, o{}) },
		"replace":                           func(s *engineFixture) { s.others(1, "b"); s.put(5, o{}) },
		"replace, a body that fails": func(s *engineFixture) {
			s.others(1, "b")
			s.result(s.g().Put(s.ctx, token(s.t, 5), "k", engine.ReaderAt(badSector{}, 1), nil))
			s.others(9, "c")
			s.result(s.g().Put(s.ctx, token(s.t, 5), "k", engine.ReaderAt(badSector{}, 1), nil))
		},
		"replace another ETag": func(s *engineFixture) { s.others(1, "b"); s.put(5, o{IfETag: "other"}) },
		"a folder's marker": func(s *engineFixture) {
			for n := range 3 {
				s.result(s.g().Put(s.ctx, token(s.t, int64(n+1)), "k/", engine.Bytes(nil), nil))
			}
		},
		"a stream": func(s *engineFixture) {
			s.result(s.g().PutStream(s.ctx, token(s.t, 1), "k", strings.NewReader("a"), nil))
		},
		"stale": func(s *engineFixture) { s.others(9, "b"); s.put(5, o{}) },
		"delete": func(s *engineFixture) {
			s.result(s.g().Delete(s.ctx, token(s.t, 5), "k", nil))
			s.others(1, "b")
			s.result(s.g().Delete(s.ctx, token(s.t, 5), "k", nil))
		},
		"dry run": func(s *engineFixture) {
			s.put(1, kms)
			s.put(2, o{SSE: "aws:kms", DryRun: true})
			s.put(2, o{DryRun: true, IfETag: "other"})
		},
		"interrupted in time": func(s *engineFixture) { s.next("head", after(s.cancel, passes)); s.put(5, o{}) },

		"expected absent": func(s *engineFixture) {
			s.put(1, o{ExpectAbsent: true})
			s.put(2, o{ExpectAbsent: true, SSE: "aws:kms"})
		},

		"scope repaired": func(s *engineFixture) { s.repaired(); s.put(5, o{}); s.put(9, o{}) },
		"store failed its proof": func(s *engineFixture) {
			s.profile(engine.Profile{Failed: []string{"if-match"}})
			s.put(5, o{})
			s.result(s.g().SaveProfile(s.ctx, token(s.t, 5), "", testProfile()))
		},
		"store's proof denied": func(s *engineFixture) {
			s.options.Profile = func(context.Context) (engine.Profile, error) { return engine.Profile{}, engine.ErrDenied }
			s.put(5, o{})
		},
		"store knows no conditions": func(s *engineFixture) { s.next("put", fails(engine.ErrUnsupported)); s.put(5, o{}) },

		"Date behind": func(s *engineFixture) { s.others(1, "b"); s.skew = -time.Minute; s.put(5, o{}) },
		"Date ahead":  func(s *engineFixture) { s.others(1, "b"); s.skew = time.Minute; s.put(5, o{}) },

		"412, rightly": func(s *engineFixture) {
			s.others(1, "b")
			s.next("put", after(func() { s.others(2, "c") }, passes))
			s.put(5, o{})
		},
		"412, for ever":             func(s *engineFixture) { s.next("put", moved, moved, moved); s.put(5, o{}) },
		"412, then denied":          func(s *engineFixture) { s.next("put", moved); s.next("head", passes, denied); s.put(5, o{}) },
		"412, then interrupted":     func(s *engineFixture) { s.next("put", moved); time.AfterFunc(time.Second/2, s.cancel); s.put(5, o{}) },
		"completion denied":         func(s *engineFixture) { s.others(1, "a"); s.next("complete", denied); putLarge(s, 5, o{}) },
		"answer lost":               func(s *engineFixture) { s.next("put", unanswered); s.put(5, o{}) },
		"requests lost, creating":   func(s *engineFixture) { s.next("put", lost, lost, lost); s.put(5, o{}) },
		"requests lost, replacing":  func(s *engineFixture) { s.others(1, "b"); s.next("put", lost, hangs, hangs); s.put(5, o{}) },
		"request lost, interrupted": func(s *engineFixture) { s.others(1, "b"); s.next("put", after(s.cancel, hangs)); s.put(5, o{}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &engineFixture{Store: mems3.New(), t: t, began: time.Now(), faults: make(map[string][]fault)}
				s.ctx, s.cancel = context.WithCancel(t.Context())
				s.options = engine.Options{
					MaxAttempts: 3, Backoff: func(int) time.Duration { return time.Second },
					Rand: rand.NewChaCha8([32]byte{}),
				}
				s.profile(engine.Profile{Pass: true, LimitedWrites: true})
				play(s)
				got[name] = s.lines
			})
		})
	}
	golden.JSON(t, "testdata/engine.json", got, *updateEngine)
}

type badSector struct{}

func (badSector) ReadAt([]byte, int64) (int, error) { return 0, errors.New("bad sector") }

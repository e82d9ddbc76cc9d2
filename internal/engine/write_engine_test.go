package engine_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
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
	kind := "head"
	if engine.IsOwn(key) {
		kind = "fence"
	} else if s.options.FenceMaxAge > 0 {
		time.Sleep(time.Millisecond) // after a concurrent reading
	}
	err = s.request(ctx, kind, "", func() (err error) { obj, err = s.Store.Head(ctx, key, o); return err })
	obj.Date = obj.Date.Add(s.skew)
	return obj, err
}

func conditionText(c engine.Condition) string {
	switch {
	case c.Absent():
		return "if absent"
	case c.Limit().IsZero():
		return "if match"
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
		s.guard = engine.New(s, &s.options)
	}
	return s.guard
}

// others write the bodies, under the numbers from n on.
func (s *engineFixture) others(n int64, bodies ...string) {
	for i, body := range bodies {
		mustPut(s.t, limitedGuard(s.Store), n+int64(i), "k", body, nil)
	}
}

func (s *engineFixture) claimedByNewer() {
	if _, err := engine.New(s.Store, nil).Claim(s.t.Context(), token(s.t, 9), nil); err != nil {
		s.t.Error(err)
	}
}

// put writes "a" under the number n.
func (s *engineFixture) put(n int64, o engine.PutOptions) {
	s.result(s.g().Put(s.ctx, token(s.t, n), "k", engine.Bytes([]byte("a")), &o))
}

// waits is a put that has to wait, and is allowed to.
func (s *engineFixture) waits(o engine.PutOptions) {
	s.others(1, "a", "a")
	time.Sleep(engine.H - 70*time.Second)
	s.began = time.Now()
	var over []<-chan struct{}
	o.Wait = func(w engine.Waiting) { s.say("waits for %s", w.For); over = append(over, w.Over) }
	s.put(5, o)
	for _, c := range over {
		<-c
	}
}

func (s *engineFixture) result(res engine.Result, err error) {
	text := fmt.Sprintf("= %d requests: %s %s", res.Requests, res.Outcome, res.ETagKind)
	if err != nil {
		text = fmt.Sprintf("= %d requests: %v", res.Requests, err)
	}
	if errors.Is(err, context.Canceled) {
		text += " [canceled]"
	}
	if res.Waiting != nil {
		text += fmt.Sprint("after ", res.Waiting.For)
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
	unlimited := engine.Profile{Pass: true, TimeLimitedFailed: []string{"expiry"}}
	large := engine.Bytes(make([]byte, 6<<20))
	putLarge := func(s *engineFixture, n int64, o o) { s.result(s.g().Put(s.ctx, token(s.t, n), "k", large, &o)) }
	got := make(map[string][]string)
	for name, play := range map[string]func(*engineFixture){
		"create, then the same bytes twice": func(s *engineFixture) { s.put(1, o{}); s.put(2, o{}); s.put(3, o{}) },
		"replace":                           func(s *engineFixture) { s.others(1, "b"); s.put(5, o{}) },
		"replace, strictly":                 func(s *engineFixture) { s.others(1, "b"); s.put(5, o{StrictETag: true}) },
		"replace, unproven":                 func(s *engineFixture) { s.options.Profile = nil; s.others(1, "b"); s.put(5, o{}); s.put(5, kms) },
		"replace, accepted": func(s *engineFixture) {
			s.profile(unlimited)
			s.others(1, "b")
			s.put(5, o{AcceptRepeatableETag: true})
		},
		"replace, the bucket encrypts": func(s *engineFixture) {
			s.others(1, "a")
			s.Bucket.DefaultSSE = "aws:kms"
			s.put(5, o{})
			s.others(6, "b")
			s.put(7, o{})
		},
		"replace, the settings are denied": func(s *engineFixture) { s.others(1, "a"); s.next("settings", denied); s.put(5, o{}) },
		"replace, a body that fails": func(s *engineFixture) {
			s.others(1, "b")
			s.result(s.g().Put(s.ctx, token(s.t, 5), "k", engine.ReaderAt(badSector{}, 1), nil))
			s.others(9, "c")
			s.result(s.g().Put(s.ctx, token(s.t, 5), "k", engine.ReaderAt(badSector{}, 1), nil))
		},
		"replace, refused with the body unread": func(s *engineFixture) {
			s.profile(unlimited)
			s.others(1, "b")
			s.result(s.g().Put(s.ctx, token(s.t, 5), "k", engine.ReaderAt(badSector{}, 1), nil))
		},
		"replace, encrypted, with the body unread": func(s *engineFixture) {
			s.others(1, "a")
			s.Bucket.DefaultSSE = "aws:kms"
			s.put(5, o{DryRun: true})
			s.result(s.g().Put(s.ctx, token(s.t, 5), "k", engine.ReaderAt(badSector{}, 1), &o{DryRun: true}))
		},
		"replace another ETag": func(s *engineFixture) { s.others(1, "b"); s.put(5, o{IfETag: "other"}) },
		"adopt what is fenced": func(s *engineFixture) { s.others(1, "b"); s.result(s.g().Adopt(s.ctx, token(s.t, 5), "k", nil)) },
		"a folder's marker": func(s *engineFixture) {
			for n, accept := range []bool{false, false, true} {
				s.result(s.g().Put(s.ctx, token(s.t, int64(n+1)), "k/", engine.Bytes(nil), &o{AcceptRepeatableETag: accept}))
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
		"interrupted in time": func(s *engineFixture) { s.next("fence", after(s.cancel, fails(engine.ErrNotFound))); s.put(5, o{}) },

		"remembered":                              func(s *engineFixture) { s.put(2, kms); s.put(3, kms); s.put(1, kms); s.put(4, o{}) },
		"remembered, and refused":                 func(s *engineFixture) { s.put(1, kms); s.next("put", denied); s.put(2, kms); s.put(2, kms) },
		"remembered, but large":                   func(s *engineFixture) { s.put(1, kms); putLarge(s, 2, o{}) },
		"remembered, and large":                   func(s *engineFixture) { s.profile(unlimited); s.put(1, kms); putLarge(s, 2, kms) },
		"remembered, but the settings are denied": func(s *engineFixture) { s.put(1, kms); s.next("settings", denied); s.put(2, o{}) },
		"remembered, but adopted": func(s *engineFixture) {
			s.put(1, kms)
			tok, _ := engine.NewToken(engine.IssuerID{9}, "other", 1)
			s.result(s.g().Adopt(s.ctx, tok, "k", &engine.AdoptOptions{From: token(s.t, 1).Issuer(), SSE: "aws:kms"}))
		},
		"expected absent": func(s *engineFixture) {
			s.put(1, o{ExpectAbsent: true})
			s.put(2, o{ExpectAbsent: true, SSE: "aws:kms"})
		},
		"expected absent, with versions": func(s *engineFixture) { s.Bucket.Versioning = engine.VersioningOn; s.put(1, o{ExpectAbsent: true}) },
		"expected absent, but denied":    func(s *engineFixture) { s.next("settings", denied); s.put(1, o{ExpectAbsent: true}) },

		"scope claimed": func(s *engineFixture) {
			s.claimedByNewer()
			s.put(5, o{})
			s.others(1, "a")
			s.put(5, o{})
			s.others(2, "a")
			s.put(5, o{})
		},
		"scope fence denied":     func(s *engineFixture) { s.next("fence", denied); s.put(5, o{}) },
		"scope fence read ahead": func(s *engineFixture) { s.options.FenceMaxAge = time.Second; s.put(5, o{}) },
		"scope fence left unread": func(s *engineFixture) {
			s.options.FenceMaxAge = time.Second
			s.others(9, "b")
			s.next("fence", hangs)
			s.put(5, o{})
		},
		"scope fence written": func(s *engineFixture) {
			s.options.FenceMaxAge = time.Second
			s.next("put", after(synctest.Wait, passes))
			s.result(s.g().Claim(s.ctx, token(s.t, 5), nil))
		},
		"store failed its proof": func(s *engineFixture) {
			s.profile(engine.Profile{Failed: []string{"if-match"}})
			s.options.RootStore = mems3.New()
			s.put(5, o{})
			s.result(s.g().Claim(s.ctx, token(s.t, 5), nil))
			s.result(s.g().SaveProfile(s.ctx, token(s.t, 5), "", testProfile()))
		},
		"store's proof denied": func(s *engineFixture) {
			s.options.Profile = func(context.Context) (engine.Profile, error) { return engine.Profile{}, engine.ErrDenied }
			s.put(5, o{})
		},
		"store knows no conditions": func(s *engineFixture) { s.next("put", fails(engine.ErrUnsupported)); s.put(5, o{}) },

		"Date behind": func(s *engineFixture) { s.others(1, "b"); s.skew = -time.Minute; s.put(5, o{}) },
		"Date ahead":  func(s *engineFixture) { s.others(1, "b"); s.skew = time.Minute; s.put(5, o{}) },
		"Date jumps": func(s *engineFixture) {
			var log strings.Builder
			s.options.Logger = slog.New(slog.NewTextHandler(&log, nil))
			s.others(1, "b")
			s.skew, s.IgnoresLimits = time.Minute, true // as stores accept a date some minutes ahead
			s.put(5, o{})
			_, warning, _ := strings.Cut(log.String(), " ")
			s.say("%s", warning)
		},

		"412, rightly": func(s *engineFixture) {
			s.others(1, "b")
			s.next("put", after(func() { s.others(2, "c") }, passes))
			s.put(5, o{})
		},
		"412, for ever":            func(s *engineFixture) { s.next("put", moved, moved, moved); s.put(5, o{}) },
		"412, then denied":         func(s *engineFixture) { s.next("put", moved); s.next("head", passes, denied); s.put(5, o{}) },
		"412, then interrupted":    func(s *engineFixture) { s.next("put", moved); time.AfterFunc(time.Second/2, s.cancel); s.put(5, o{}) },
		"completion denied":        func(s *engineFixture) { s.others(1, "a"); s.next("complete", denied); s.put(5, o{}) },
		"answer lost":              func(s *engineFixture) { s.next("put", unanswered); s.put(5, o{}) },
		"requests lost, creating":  func(s *engineFixture) { s.next("put", lost, lost, lost); s.put(5, o{}) },
		"requests lost, replacing": func(s *engineFixture) { s.others(1, "b"); s.next("put", lost, hangs, hangs); s.put(5, o{}) },
		"requests lost, unlimited": func(s *engineFixture) {
			s.profile(unlimited)
			s.others(1, "b")
			s.next("put", lost, lost, lost)
			s.put(5, kms)
		},
		"request lost, interrupted": func(s *engineFixture) { s.others(1, "b"); s.next("put", after(s.cancel, hangs)); s.put(5, o{}) },
		"requests lost, the last over a unique ETag": func(s *engineFixture) {
			s.others(1, "b")
			s.next("put", after(func() { s.Bucket.DefaultSSE = "aws:kms"; s.others(2, "c") }, lost), lost, lost)
			s.put(5, o{})
		},
		"request lost, then a wait that is interrupted": func(s *engineFixture) {
			s.next("put", after(func() { s.others(1, "a", "a") }, lost))
			s.put(5, o{Wait: func(engine.Waiting) { s.cancel() }})
		},

		"wait":                    func(s *engineFixture) { s.waits(o{}) },
		"wait, in a dry run":      func(s *engineFixture) { s.waits(o{DryRun: true}) },
		"wait, over another ETag": func(s *engineFixture) { s.waits(o{IfETag: "other"}); s.put(5, o{IfETag: s.Newest("k").ETag}) },
		"wait, interrupted":       func(s *engineFixture) { s.next("head", passes, after(s.cancel, passes)); s.waits(o{}) },
		"wait, scope claimed":     func(s *engineFixture) { s.next("head", passes, after(s.claimedByNewer, passes)); s.waits(o{}) },
		"wait, looks fail":        func(s *engineFixture) { s.next("head", passes, lost, lost, lost, lost, lost, lost, lost); s.waits(o{}) },
		"wait, object replaced": func(s *engineFixture) {
			s.next("head", passes, after(func() { s.others(3, "b") }, passes))
			s.next("fence", passes, denied)
			s.waits(o{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &engineFixture{Store: mems3.New(), t: t, began: time.Now(), faults: make(map[string][]fault)}
				s.ctx, s.cancel = context.WithCancel(t.Context())
				s.options = engine.Options{
					MaxAttempts: 3, Backoff: func(int) time.Duration { return time.Second }, FenceMaxAge: engine.EveryWrite,
					Rand: rand.NewChaCha8([32]byte{}),
				}
				s.profile(engine.Profile{Pass: true, TimeLimited: true})
				play(s)
				got[name] = s.lines
			})
		})
	}
	golden.JSON(t, "testdata/engine.json", got, *updateEngine)
}

type badSector struct{}

func (badSector) ReadAt([]byte, int64) (int, error) { return 0, errors.New("bad sector") }

// Once a scope was left, plain writes and deletes are normal, and only the old token is at fault.
func TestEngineAfterLeaving(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		tok, remembering := e.sharedToken(2), e.guard(&engine.Options{FenceMaxAge: engine.EveryWrite})
		put := func(key string) error {
			_, err := remembering.Put(e.Context(), tok, key, engine.Bytes(nil), nil)
			return err
		}
		e.is(put("kept"), nil)
		e.is(put("deleted"), nil)
		e.is(e.store.Delete(e.Context(), "deleted"), nil)
		_, err := e.store.Put(e.Context(), "plain", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)})
		e.is(err, nil)
		e.is(put("deleted"), engine.ErrFenceLost)
		e.is(put("plain"), engine.ErrUnfenced)

		e.leave(tok.Scope())
		e.is(put("kept"), engine.ErrReplayed)
		for _, key := range []string{"deleted", "plain"} {
			if r := wantRefusal(e.T, put(key), engine.ErrStale); !engine.IsLeft(r.Claim) || len(r.Cures) > 0 {
				e.Errorf("%s: %v, with %v", key, r, r.Cures)
			}
		}
	})
}

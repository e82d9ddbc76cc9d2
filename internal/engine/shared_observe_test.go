package engine_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A callingReader is an empty stream that calls a function when it is read.
type callingReader func()

func (r callingReader) Read([]byte) (int, error) {
	r()
	return 0, io.EOF
}

// slowWrites write the key "k" with new bytes, and call meanwhile while they make those.
var slowWrites = map[string]func(ctx context.Context, g *engine.Guard, tok engine.Token, o engine.PutOptions, meanwhile func()) (engine.Result, error){
	"stream": func(ctx context.Context, g *engine.Guard, tok engine.Token, o engine.PutOptions, meanwhile func()) (engine.Result, error) {
		return g.PutStream(ctx, tok, "k", io.MultiReader(strings.NewReader(cmp.Or(o.Stamp, new(engine.Stamp)).String()), callingReader(meanwhile)), &o)
	},
	"edit": func(ctx context.Context, g *engine.Guard, tok engine.Token, o engine.PutOptions, meanwhile func()) (engine.Result, error) {
		return g.Edit(ctx, tok, "k", func(context.Context, *engine.Editing) ([]byte, error) {
			meanwhile()
			return []byte(cmp.Or(o.Stamp, new(engine.Stamp)).String()), nil
		}, &engine.EditOptions{PutOptions: o})
	},
}

// While token 5 makes its bytes, another token writes the key, and a consumer deletes that output.
func TestSlowBodyMeetsADeletedOutput(t *testing.T) {
	for name, c := range map[string]struct {
		opts    engine.PutOptions
		expired bool
		other   int64
		want    engine.Reason
	}{
		"newer":                  {other: 6, want: engine.ErrFenceLost},
		"newer, expected absent": {opts: engine.PutOptions{ExpectAbsent: true}, other: 6, want: engine.ErrFenceLost},
		"newer, adopting":        {opts: engine.PutOptions{Adopt: true}, other: 6, want: engine.ErrStale},
		"newer, expired before":  {opts: engine.PutOptions{Adopt: true}, expired: true, other: 6, want: engine.ErrStale},
		"older, adopting":        {opts: engine.PutOptions{Adopt: true}, other: 4},
		"older, expired before":  {opts: engine.PutOptions{Adopt: true}, expired: true, other: 4},
	} {
		for kind, write := range slowWrites {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := mems3.New()
					m.Bucket.Versioning = engine.VersioningOn
					writeAndDelete := func(n int64) {
						if err := tryPut(t, limitedGuard(m), n, "k", "other", &engine.PutOptions{Adopt: true, SSE: "aws:kms"}); err != nil {
							t.Error(err)
						}
						m.Remove("k")
					}
					if c.expired {
						writeAndDelete(1)
					}
					c.opts.Stamp = new(engine.Stamp)
					_, err := write(t.Context(), limitedGuard(m), token(t, 5), c.opts, func() { writeAndDelete(c.other) })
					_, missing := m.Head(t.Context(), "k", engine.HeadOptions{})
					if engine.ReasonOf(err) != c.want || (missing == nil) != (c.want == "") {
						t.Errorf("the write: %v, want %q; a HEAD: %v", err, c.want, missing)
					}
				})
			})
		}
	}
}

// While token 5 makes its bytes, a consumer deletes the object, and another token creates it with the same bytes.
// The object's ETag is then the one that token 5 has seen.
func TestSlowBodyMeetsTheSameBytesAgain(t *testing.T) {
	for other, want := range map[int64]engine.Reason{6: engine.ErrStale, 4: ""} {
		for kind, write := range slowWrites {
			t.Run(fmt.Sprint(other, "/", kind), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := mems3.New()
					mustPut(t, limitedGuard(m), 1, "k", "same", nil)
					_, err := write(t.Context(), limitedGuard(m), token(t, 5), engine.PutOptions{}, sync.OnceFunc(func() {
						m.Remove("k")
						mustPut(t, limitedGuard(m), other, "k", "same", nil)
						time.Sleep(2 * time.Second)
					}))
					info, statErr := limitedGuard(m).Stat(t.Context(), "k")
					if engine.ReasonOf(err) != want || statErr != nil || info.Record.Number != max(5, other) {
						t.Errorf("the write: %v, want %q; the key has %v, %v", err, want, info.Record, statErr)
					}
				})
			})
		}
	}
}

// A write looks again at an absent key, and at an object after more than a second. What it has only assumed,
// the store checks.
func TestWhenASlowBodyLooksAgain(t *testing.T) {
	const slow = time.Second + 1
	expectAbsent := engine.PutOptions{ExpectAbsent: true}
	for name, c := range map[string]struct {
		exists, remembered bool
		work               time.Duration
		opts               engine.PutOptions
		heads              map[string]int
	}{
		"absent":          {heads: map[string]int{"stream": 2, "edit": 2}},
		"existing":        {exists: true, work: time.Second, heads: map[string]int{"stream": 1, "edit": 1}},
		"existing, slow":  {exists: true, work: slow, heads: map[string]int{"stream": 2, "edit": 2}},
		"expected absent": {work: slow, opts: expectAbsent},
		// The create fails. Only the edit then makes its bytes again.
		"wrongly expected absent": {exists: true, work: slow, opts: expectAbsent, heads: map[string]int{"stream": 1, "edit": 2}},
		// A stream may turn out large, and an upload needs a date. A unique ETag needs no second read.
		"remembered": {exists: true, remembered: true, work: slow, opts: engine.PutOptions{SSE: "aws:kms"}, heads: map[string]int{"stream": 1}},
	} {
		for kind, write := range slowWrites {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := mems3.New()
					m.Bucket.CompletesAfterChange = true
					g := limitedGuard(m)
					if c.exists {
						mustPut(t, g, 1, "k", "old", &c.opts)
					}
					if !c.remembered {
						g = limitedGuard(m)
					}
					m.Heads = 0
					_, err := write(t.Context(), g, token(t, 2), c.opts, func() { time.Sleep(c.work) })
					if err != nil || m.Heads != c.heads[kind] {
						t.Errorf("%d HEADs, want %d: %v", m.Heads, c.heads[kind], err)
					}
				})
			})
		}
	}
}

// No newer owner can write while a request has a permit.
func TestSlowBodyLooksOnceInAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		for i, want := range []engine.Outcome{engine.Created, engine.Replaced} {
			slow := io.MultiReader(strings.NewReader(fmt.Sprint(i)), callingReader(func() { time.Sleep(2 * time.Second) }))
			res, err := g.PutStream(e.Context(), e.token(1), "out/k", slow, &engine.PutOptions{Sequence: int64(i + 1)})
			e.is(err, nil)
			if res.Outcome != want || res.Requests != 2 {
				e.Errorf("%s in %d requests, want %s with a HEAD and a PUT", res.Outcome, res.Requests, want)
			}
		}
		e.is(g.Release(e.Context()), nil)
	})
}

// ExpectAbsent is only a hint. A condition of the caller's is judged by the real object.
func TestWrongExpectationOfAbsence(t *testing.T) {
	for name, condition := range map[string]func(etag string) engine.PutOptions{
		"IfETag": func(etag string) engine.PutOptions { return engine.PutOptions{IfETag: etag} },
		"a hook": func(string) engine.PutOptions {
			needsAnObject := func(metadata map[string]string) bool { return metadata[engine.RecordKey] != "" }
			return engine.PutOptions{Hook: &engine.WriteHook{Name: "entry", Value: "value", Allows: needsAnObject}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := mems3.New()
			first := mustPut(t, newGuard(s), 5, "k", "old", nil)
			opts := condition(first.ETag)
			opts.ExpectAbsent = true
			opts.SSE = "aws:kms"
			for _, opts.DryRun = range []bool{true, false} {
				if res := mustPut(t, newGuard(s), 6, "k", "new", &opts); res.Outcome != engine.Replaced {
					t.Errorf("dry run %t: %s", opts.DryRun, res.Outcome)
				}
			}
		})
	}
}

// The Memory can't drop the ETag of an output that a consumer has deleted. Its errors must fail no write.
func TestEditOfATakenOutputEndsIfTheMemoryFails(t *testing.T) {
	s, m := mems3.New(), &mapMemory{m: map[string]engine.Remembered{}}
	g := guardWith(s, m, &bytes.Buffer{})
	mustPut(t, g, 1, "k", "x", kms)
	s.Remove("k")
	m.remember = errors.New("disk full")
	s.Puts = 0
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	calls := 0
	res, err := g.Edit(ctx, token(t, 2), "k", func(context.Context, *engine.Editing) ([]byte, error) {
		if calls++; calls == 1000 {
			cancel()
		}
		return []byte("y"), nil
	}, &engine.EditOptions{PutOptions: *kms})
	if err != nil || res.Outcome != engine.Created {
		t.Errorf("%q after %d edits and %d PUTs: %v", res.Outcome, calls, s.Puts, err)
	}
}

// The first read has found no object, so the remembered ETag is known to be out of date.
func TestStreamIsSentOnceAfterATakenOutput(t *testing.T) {
	s := mems3.New()
	g := limitedGuard(s)
	mustPut(t, g, 1, "k", "x", kms)
	s.Remove("k")
	s.Puts = 0
	res, err := g.PutStream(t.Context(), token(t, 2), "k", bytes.NewBufferString("y"), kms)
	if err != nil || s.Puts != 1 {
		t.Errorf("%q after %d PUTs and %d requests: %v", res.Outcome, s.Puts, res.Requests, err)
	}
}

// A Guard writes under another token, and a consumer deletes that output. Token 5 then expects no object.
func TestExpectAbsentYieldsToANewerRememberedWrite(t *testing.T) {
	writes := maps.Clone(slowWrites)
	writes["put"] = func(ctx context.Context, g *engine.Guard, tok engine.Token, o engine.PutOptions, before func()) (engine.Result, error) {
		before()
		return g.Put(ctx, tok, "k", engine.Bytes([]byte("five")), &o)
	}
	for kind, write := range writes {
		for other, want := range map[int64]engine.Reason{4: "", 6: engine.ErrFenceLost} {
			for _, sse := range []string{"", "aws:kms"} {
				for _, existed := range []bool{false, true} {
					t.Run(fmt.Sprintf("%s/%d/sse=%s/existed=%t", kind, other, sse, existed), func(t *testing.T) {
						s := mems3.New()
						g := limitedGuard(s)
						o := engine.PutOptions{SSE: sse, ExpectAbsent: true}
						if existed {
							mustPut(t, g, 1, "k", "one", &o)
						}
						_, err := write(t.Context(), g, token(t, 5), o, sync.OnceFunc(func() {
							mustPut(t, g, other, "k", "other", &o)
							s.Remove("k")
						}))
						_, statErr := g.Stat(t.Context(), "k")
						if engine.ReasonOf(err) != want || (statErr == nil) != (want == "") {
							t.Errorf("the write: %v, want %q; the key: %v", err, want, statErr)
						}
					})
				}
			}
		}
	}
}

// A job that is repeated under its token is no older owner.
func TestExpectAbsentRepeatsATakenOutput(t *testing.T) {
	s := mems3.New()
	g := limitedGuard(s)
	o := &engine.PutOptions{SSE: "aws:kms", ExpectAbsent: true}
	mustPut(t, g, 5, "k", "x", o)
	s.Remove("k")
	if err := tryPut(t, g, 5, "k", "x", o); err != nil {
		t.Error(err)
	}
}

// One response without a Date does not make a Guard forget what an upload has replaced.
func TestUndatedObservationKeepsTheLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &tampered{Store: mems3.New()}
		mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		mustPut(t, limitedGuard(s), 2, "k", "a", nil) // as an upload; now both ETags of "a" are recent
		s.head = func(_ engine.HeadOptions, o *engine.Object) error { o.Date, s.head = time.Time{}, nil; return nil }
		g := limitedGuard(s)
		for _, want := range []engine.Reason{engine.ErrStoreUnsafe, engine.ErrRepeatableETag} {
			_, err := g.Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("a")), nil)
			wantRefusal(t, err, want)
		}
	})
}

package guard_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// A callingReader is an empty stream that calls a function when it is read.
type callingReader func()

func (r callingReader) Read([]byte) (int, error) {
	r()
	return 0, io.EOF
}

// slowWrites write the key "k" with new bytes, and call meanwhile while they make those.
var slowWrites = map[string]func(ctx context.Context, g *guard.Guard, tok guard.Token, o guard.PutOptions, meanwhile func()) (guard.Result, error){
	"stream": func(ctx context.Context, g *guard.Guard, tok guard.Token, o guard.PutOptions, meanwhile func()) (guard.Result, error) {
		return g.PutStream(ctx, tok, "k", io.MultiReader(strings.NewReader(cmp.Or(o.Stamp, new(guard.Stamp)).String()), callingReader(meanwhile)), &o)
	},
	"edit": func(ctx context.Context, g *guard.Guard, tok guard.Token, o guard.PutOptions, meanwhile func()) (guard.Result, error) {
		return g.Edit(ctx, tok, "k", func(context.Context, *guard.Editing) ([]byte, error) {
			meanwhile()
			return []byte(cmp.Or(o.Stamp, new(guard.Stamp)).String()), nil
		}, &guard.EditOptions{PutOptions: o})
	},
}

// While token 5 makes its bytes, another token writes the key, and a consumer deletes that output.
func TestSlowBodyMeetsADeletedOutput(t *testing.T) {
	for name, c := range map[string]struct {
		opts    guard.PutOptions
		expired bool
		other   int64
		want    guard.Reason
	}{
		"newer":                  {other: 6, want: guard.ErrFenceLost},
		"newer, expected absent": {opts: guard.PutOptions{ExpectAbsent: true}, other: 6, want: guard.ErrFenceLost},
		"newer, adopting":        {opts: guard.PutOptions{Adopt: true}, other: 6, want: guard.ErrStale},
		"newer, expired before":  {opts: guard.PutOptions{Adopt: true}, expired: true, other: 6, want: guard.ErrStale},
		"older, adopting":        {opts: guard.PutOptions{Adopt: true}, other: 4},
		"older, expired before":  {opts: guard.PutOptions{Adopt: true}, expired: true, other: 4},
	} {
		for kind, write := range slowWrites {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := mems3.New()
					m.Bucket.Versioning = guard.VersioningOn
					writeAndDelete := func(n int64) {
						if err := tryPut(t, limitedGuard(m), n, "k", "other", &guard.PutOptions{Adopt: true, SSE: "aws:kms"}); err != nil {
							t.Error(err)
						}
						m.Remove("k")
					}
					if c.expired {
						writeAndDelete(1)
					}
					c.opts.Stamp = new(guard.Stamp)
					_, err := write(t.Context(), limitedGuard(m), token(t, 5), c.opts, func() { writeAndDelete(c.other) })
					_, missing := m.Head(t.Context(), "k", guard.HeadOptions{})
					if guard.ReasonOf(err) != c.want || (missing == nil) != (c.want == "") {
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
	for other, want := range map[int64]guard.Reason{6: guard.ErrStale, 4: ""} {
		for kind, write := range slowWrites {
			t.Run(fmt.Sprint(other, "/", kind), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := mems3.New()
					mustPut(t, limitedGuard(m), 1, "k", "same", nil)
					_, err := write(t.Context(), limitedGuard(m), token(t, 5), guard.PutOptions{}, sync.OnceFunc(func() {
						m.Remove("k")
						mustPut(t, limitedGuard(m), other, "k", "same", nil)
						time.Sleep(2 * time.Second)
					}))
					info, statErr := limitedGuard(m).Stat(t.Context(), "k")
					if guard.ReasonOf(err) != want || statErr != nil || info.Record.Number != max(5, other) {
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
	expectAbsent := guard.PutOptions{ExpectAbsent: true}
	for name, c := range map[string]struct {
		exists, remembered bool
		work               time.Duration
		opts               guard.PutOptions
		heads              map[string]int
	}{
		"absent":          {heads: map[string]int{"stream": 2, "edit": 2}},
		"existing":        {exists: true, work: time.Second, heads: map[string]int{"stream": 1, "edit": 1}},
		"existing, slow":  {exists: true, work: slow, heads: map[string]int{"stream": 2, "edit": 2}},
		"expected absent": {work: slow, opts: expectAbsent},
		// The create fails. Only the edit then makes its bytes again.
		"wrongly expected absent": {exists: true, work: slow, opts: expectAbsent, heads: map[string]int{"stream": 1, "edit": 2}},
		// A stream may turn out large, and an upload needs a date. A unique ETag needs no second look.
		"remembered": {exists: true, remembered: true, work: slow, opts: guard.PutOptions{SSE: "aws:kms"}, heads: map[string]int{"stream": 1}},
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
	inEstate(t, func(e *estate) {
		g := e.guard(nil)
		for i, want := range []guard.Outcome{guard.Created, guard.Replaced} {
			slow := io.MultiReader(strings.NewReader(fmt.Sprint(i)), callingReader(func() { time.Sleep(2 * time.Second) }))
			res, err := g.PutStream(e.Context(), e.token(1), "out/k", slow, &guard.PutOptions{Sequence: int64(i + 1)})
			e.is(err, nil)
			if res.Outcome != want || res.Requests != 2 {
				e.Errorf("%s in %d requests, want %s with a HEAD and a PUT", res.Outcome, res.Requests, want)
			}
		}
		e.is(g.Release(e.Context()), nil)
	})
}

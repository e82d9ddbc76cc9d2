package guard_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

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

// A replacement has its If-Match, and ExpectAbsent needs no HEAD in a bucket without versions.
func TestSlowBodyLooksAgainOnlyAtAnAbsentKey(t *testing.T) {
	for kind, write := range slowWrites {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			m.Bucket.CompletesAfterChange = true
			heads := func(n int64, o guard.PutOptions) int {
				m.Heads = 0
				if _, err := write(t.Context(), limitedGuard(m), token(t, n), o, func() {}); err != nil {
					t.Fatal(err)
				}
				return m.Heads
			}
			absent := heads(1, guard.PutOptions{})
			present := heads(2, guard.PutOptions{})
			m.Remove("k")
			if got := fmt.Sprint(absent, present, heads(3, guard.PutOptions{ExpectAbsent: true})); got != "2 1 0" {
				t.Errorf("%s: %s HEADs for an absent key, an existing one, and with ExpectAbsent", kind, got)
			}
		})
	}
}

// No newer owner can write while a request has a permit.
func TestSlowBodyLooksOnceInAnExclusiveScope(t *testing.T) {
	inEstate(t, func(e *estate) {
		g := e.guard(nil)
		res, err := g.PutStream(e.Context(), e.token(1), "out/k", strings.NewReader("new"), nil)
		e.is(err, nil)
		e.is(g.Release(e.Context()), nil)
		if res.Requests != 2 {
			e.Errorf("%d requests, want a HEAD and a PUT", res.Requests)
		}
	})
}

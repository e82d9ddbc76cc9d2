package engine_test

import (
	"context"
	"fmt"
	"io"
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

// slowWrites write the key "k" with new content, and call meanwhile while they produce it.
var slowWrites = map[string]func(ctx context.Context, g *engine.Guard, tok engine.Token, meanwhile func()) error{
	"stream": func(ctx context.Context, g *engine.Guard, tok engine.Token, meanwhile func()) error {
		return errorOf(g.PutStream(ctx, tok, "k", io.MultiReader(strings.NewReader("slow"), callingReader(meanwhile)), nil))
	},
	"edit": func(ctx context.Context, g *engine.Guard, tok engine.Token, meanwhile func()) error {
		return errorOf(g.Edit(ctx, tok, "k", func(_ context.Context, e *engine.Editing) ([]byte, error) {
			meanwhile()
			return []byte(e.Record.WriteID.String()), nil
		}, nil))
	},
}

// While token 5 produces its content, another token deletes the key, or writes the content that 5 has observed. The key then
// has the ETag that 5 has seen, or is absent again.
func TestSlowBodyMeetsTheSameStateAgain(t *testing.T) {
	for other, want := range map[int64]engine.Reason{6: engine.ErrStale, 4: ""} {
		for kind, write := range slowWrites {
			for _, exists := range []bool{false, true} {
				for _, work := range []time.Duration{0, 2 * time.Second} {
					t.Run(fmt.Sprint(other, "/", kind, "/", exists, "/", work), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) {
							m := mems3.New()
							if exists {
								mustPut(t, newGuard(m), 1, "k", "same", nil)
							}
							err := write(t.Context(), newGuard(m), token(t, 5), sync.OnceFunc(func() {
								mustPut(t, newGuard(m), other, "k", "same", nil)
								if !exists {
									mustDelete(t, newGuard(m), other, "k", &engine.DeleteOptions{Sequence: 2})
								}
								time.Sleep(work)
							}))
							info, _ := newGuard(m).Stat(t.Context(), "k")
							if written := info.Record != nil && info.Record.Number == 5; engine.ReasonOf(err) != want || written != (want == "") {
								t.Errorf("the write: %v, want %q; the key has %v", err, want, info.Record)
							}
						})
					})
				}
			}
		}
	}
}

// A write observes the object again if its content took more than a second, since its time limit counts from the HEAD.
func TestWhenASlowBodyLooksAgain(t *testing.T) {
	for work, heads := range map[time.Duration]int{time.Second: 1, time.Second + 1: 2} {
		for kind, write := range slowWrites {
			synctest.Test(t, func(t *testing.T) {
				m := mems3.New()
				if err := write(t.Context(), newGuard(m), token(t, 2), func() { time.Sleep(work) }); err != nil || m.Heads != heads {
					t.Errorf("%s in %s: %d HEADs, want %d: %v", kind, work, m.Heads, heads, err)
				}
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

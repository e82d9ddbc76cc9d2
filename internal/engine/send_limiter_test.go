package engine_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A narrow store is behind a link whose rate its requests share. It checks a request's limit when
// the request begins, as S3 does.
type narrow struct {
	*mems3.Store
	perSecond    int64
	active, sent atomic.Int64
}

func (n *narrow) carry(ctx context.Context, size int64) error {
	const tick = 100 * time.Millisecond
	n.active.Add(1)
	defer n.active.Add(-1)
	for size > 0 {
		time.Sleep(tick)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		step := min(size, n.perSecond/10/n.active.Load())
		size -= step
		n.sent.Add(step)
	}
	return nil
}

func (n *narrow) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := req.Condition.Limit().Check(time.Now()); err != nil {
		return engine.PutResult{}, err
	}
	if err := n.carry(ctx, req.Body.Size()); err != nil {
		return engine.PutResult{}, err
	}
	req.Condition = req.Condition.Within(engine.Limit{})
	return n.Store.Put(ctx, key, req)
}

func (n *narrow) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	if err := n.carry(ctx, body.Size()); err != nil {
		return engine.Part{}, err
	}
	return n.Store.UploadPart(ctx, up, number, body)
}

func TestSlowUplinkIsOnlySlow(t *testing.T) {
	for _, tt := range []struct {
		name            string
		size, perSecond int64
		shared, asParts bool
		// extra is the time that may be lost.
		extra time.Duration
	}{
		{name: "8 Mbit", size: 5e6, perSecond: 1e6, extra: 5 * time.Second},
		{name: "replacements in a shared scope", size: 5e6, perSecond: 1e6, shared: true, extra: 5 * time.Second},
		{name: "one body takes too long", size: 1e6, perSecond: 1e4, asParts: true, extra: 65 * time.Second},
		{name: "small bodies on a modem", size: 6e4, perSecond: 7e3, extra: 65 * time.Second},
		{name: "a fast link", size: 1e6, perSecond: 1e9, extra: 500 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				const files = 16
				link, tok := &narrow{Store: e.store, perSecond: tt.perSecond}, e.token(1)
				g, body := engine.New(link, nil), engine.Bytes(bytes.Repeat([]byte("x"), int(tt.size)))
				if tt.shared {
					g, tok = sharing(link, engine.Options{}), token(e.T, 1)
					for i := range files {
						mustPut(e.T, newGuard(e.store), 1, fmt.Sprint("out/", i), "", nil)
					}
				}
				var wg sync.WaitGroup
				var asParts atomic.Bool
				e.takes(0, time.Duration(files*tt.size)*time.Second/time.Duration(tt.perSecond)+tt.extra, func() {
					for i := range files {
						wg.Go(func() {
							res, err := g.Put(e.Context(), tok, fmt.Sprint("out/", i), body, &engine.PutOptions{Sequence: 2})
							if err != nil {
								e.Error(err)
							}
							asParts.CompareAndSwap(false, strings.HasSuffix(res.ETag, "-1"))
						})
					}
					wg.Wait()
				})
				e.is(g.Release(e.Context()), nil)
				if asParts.Load() != tt.asParts {
					e.Errorf("sent as parts: %t", asParts.Load())
				}
			})
		})
	}
}

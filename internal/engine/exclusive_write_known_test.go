package engine_test

import (
	"io"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestFencedOutDeleteOfAMissingKey(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		deletes := func(want error) {
			e.Helper()
			for _, o := range []engine.DeleteOptions{{WriteID: testWriteID}, {Absent: true}} {
				e.is(errorOf(g.Delete(e.Context(), e.token(1), "out/missing", &o)), want)
			}
		}
		deletes(nil)
		e.is(g.Release(e.Context()), nil)
		e.claimEnds(e.guard(nil), 2, false, engine.Claimed)
		e.putEnds(g, 1, "out/k", engine.ErrStale)
		deletes(engine.ErrStale)
	})
}

// The observation from before the stream was read says nothing about the store's clock afterwards.
func TestSlowStreamNeedsOnePermit(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		e.is(p.claim(1), nil)
		r, w := io.Pipe()
		go func() {
			time.Sleep(time.Minute)
			w.Close()
		}()
		p.requests()
		e.is(errorOf(p.g.PutStream(e.Context(), e.token(1), "out/k", r, nil)), nil)
		p.sent("60s swap write(90s)")
	})
}

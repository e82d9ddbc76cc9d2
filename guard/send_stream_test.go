package guard_test

import (
	"bytes"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

func TestShortStreamAllocatesNoWholePart(t *testing.T) {
	for _, size := range []int{2, 20 * mib} {
		b, s := noise.Bytes(1, size), mems3.New()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := newGuard(s).PutStream(t.Context(), token(t, 5), "k", bytes.NewReader(b), &guard.PutOptions{PartSize: guard.MaxSinglePart})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > 1<<30 || s.Body("k") != string(b) {
			t.Errorf("%d bytes: allocated %d, %v", size, used, err)
		}
	}
}

// That a stream is short shows only when it is read. It is then decided by the object, not by
// what is remembered.
func TestShortStreamAfterARememberedWrite(t *testing.T) {
	for _, guardOf := range []func(guard.Store) *guard.Guard{newGuard, limitedGuard} {
		m := mems3.New()
		g := guardOf(m)
		mustPut(t, g, 1, "k", "one", kms)
		mustPut(t, guardOf(m), 3, "k", "three", kms)
		_, err := g.PutStream(t.Context(), token(t, 2), "k", strings.NewReader("two"), nil)
		wantRefusal(t, err, guard.ErrStale)
	}
}

func TestShortStreamAfterAnObservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // a slow stream takes a second HEAD
		m := mems3.New()
		mustPut(t, newGuard(m), 1, "k", "one", kms)
		res, err := newGuard(m).PutStream(t.Context(), token(t, 2), "k", strings.NewReader("two"), kms)
		if err != nil || res.Requests != 2 {
			t.Errorf("%d requests, want one HEAD and one PUT: %v", res.Requests, err)
		}
	})
}

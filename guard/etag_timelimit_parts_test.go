package guard_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// The night after an upload in parts, a small object does not wait.
func TestLimitedAfterParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", strings.Repeat("x", 7<<20), nil)
		time.Sleep(24 * time.Hour)
		mustPut(t, limitedGuard(s), 2, "k", "a", nil)
		time.Sleep(24 * time.Hour)
		mustPut(t, limitedGuard(s), 3, "k", strings.Repeat("x", 7<<20), nil)
		if last(s).Limit().IsZero() {
			t.Error("the completion over a small object had no limit")
		}
		time.Sleep(24 * time.Hour)
		mustPut(t, limitedGuard(s), 4, "k", "a", nil)
	})
}

// A small object over one that was uploaded in parts: the Guard that uploaded it knows what it
// replaced, and does not wait. Another one waits once, and not again on a retry.
func TestLimitedSoonAfterParts(t *testing.T) {
	large := strings.Repeat("x", 7<<20)
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		g := limitedGuard(s)
		mustPut(t, g, 1, "k", "a", nil)
		mustPut(t, g, 2, "k", large, nil)
		if res := mustPut(t, g, 3, "k", "b", nil); res.ETagKind != guard.ETagLimited {
			t.Errorf("%+v", res)
		}
		// What the large object replaced is remembered.
		mustPut(t, g, 4, "k", large, nil)
		if res := mustPut(t, g, 5, "k", "a", nil); !strings.HasSuffix(res.ETag, "-1") {
			t.Errorf("the first bytes came back under the same ETag: %+v", res)
		}

		mustPut(t, g, 6, "k", large, nil)
		other := limitedGuard(s)
		began := time.Now()
		_, err := other.Put(t.Context(), token(t, 7), "k", guard.Bytes([]byte("c")), nil)
		from := wantRefusal(t, err, guard.ErrRepeatableETag).PossibleFrom
		if d := from.Sub(began); d <= guard.H || d > guard.H+3*time.Second {
			t.Errorf("possible after %s", d)
		}
		time.Sleep(time.Until(from) - 2*time.Second)
		_, err = other.Put(t.Context(), token(t, 7), "k", guard.Bytes([]byte("c")), nil)
		if r := wantRefusal(t, err, guard.ErrRepeatableETag); !r.PossibleFrom.Equal(from) {
			t.Errorf("possible from %s on, and before from %s on", r.PossibleFrom, from)
		}
		time.Sleep(time.Until(from))
		mustPut(t, other, 7, "k", "c", nil)

		// A command is a new process each time.
		mustPut(t, g, 8, "k", large, nil)
		_, err = limitedGuard(s).Put(t.Context(), token(t, 9), "k", guard.Bytes([]byte("d")), nil)
		time.Sleep(time.Until(wantRefusal(t, err, guard.ErrRepeatableETag).NewProcessFrom))
		mustPut(t, limitedGuard(s), 9, "k", "d", nil)
	})
}

// A job uploads the same few bytes each night, in one part, and other bytes of its own choice
// in between.
func TestLimitedSamePart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		p := testProfile()
		p.UniqueETags, p.TimeLimited, p.Limits, p.CompletesAfterChange = false, true, nil, true
		for n, body := range []string{"same", "same", "same", "other", "same", "same"} {
			g := guard.New(s, &guard.Options{Profile: func(context.Context) (guard.Profile, error) { return p, nil }, RootStore: mems3.New()})
			up, err := g.NewParts(t.Context(), token(t, int64(n+1)), "k", nil)
			if err != nil {
				t.Fatal(err)
			}
			part, err := up.SendPart(t.Context(), 1, strings.NewReader(body), int64(len(body)))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := up.Complete(t.Context(), []guard.Part{part}, nil); err != nil || s.Body("k") != body {
				t.Fatalf("night %d: %q, %v", n+1, s.Body("k"), err)
			}
			time.Sleep(24 * time.Hour)
		}
	})
}

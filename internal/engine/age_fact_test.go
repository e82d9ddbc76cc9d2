package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAgeIsNotRounded(t *testing.T) {
	if got := ageAt(time.UnixMilli(600), time.UnixMilli(400)); got != 200*time.Millisecond {
		t.Errorf("got %s, want 200ms", got)
	}
}

func TestFactIsFetchedAgainOnceItIsOlderThanAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFact[int]()
		fetches := 0
		ask := func(context.Context) (int, error) {
			fetches++
			return fetches, nil
		}
		for _, step := range []struct {
			after time.Duration
			want  int
		}{{0, 1}, {time.Minute, 1}, {time.Nanosecond, 2}} {
			time.Sleep(step.after)
			if got, err := f.get(t.Context(), nil, ask); err != nil || *got != step.want {
				t.Fatalf("%+v: got %v after %d fetches", step, err, fetches)
			}
		}
	})
}

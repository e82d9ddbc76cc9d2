package guard_test

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// mustWaitFor checks that g may not yet bring back the bytes of the expired key k, and how long is left.
func mustWaitFor(t *testing.T, g *guard.Guard, want time.Duration) *guard.Refusal {
	t.Helper()
	r := wantRefusal(t, tryPut(t, g, 9, "k", "old", withAdopt), guard.ErrRepeatableETag)
	if left := time.Until(r.PossibleFrom); left != want {
		t.Errorf("the wait is %s, want %s: %v", left, want, r)
	}
	return r
}

// wholeWait is the wait under a marker that has only just appeared. Dates have whole seconds.
var wholeWait = guard.H + time.Second

func TestExpiredKeyWaitsFromTheSecondOfItsMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		for range 3 {
			time.Sleep(time.Second)
			s.Remove("k")
			mustWaitFor(t, limitedGuard(s), wholeWait)
		}
	})
}

// The version with the highest number is the same under both markers.
func TestExpiredKeyWaitsAgainAfterAPlainWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		g := limitedGuard(s)
		mustWaitFor(t, g, wholeWait)
		time.Sleep(wholeWait)
		s.Overwrite("k", "old", nil)
		s.Remove("k")
		mustWaitFor(t, g, wholeWait)
	})
}

// The key expires a second time between the HEAD and a slow listing. The HEAD's date says nothing about that marker.
func TestExpiredKeyGetsANewMarkerBeforeTheListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		s.Before = func(op, _ string) error {
			if op == "list" {
				s.SwapBefore(nil)
				time.Sleep(wholeWait)
				s.Overwrite("k", "old", nil)
				s.Remove("k")
			}
			return nil
		}
		g := limitedGuard(s)
		mustWaitFor(t, g, wholeWait)
		mustWaitFor(t, g, wholeWait)
	})
}

// The Guard remembers a number that no version has. That version may have lain above the marker until just now.
func TestExpiredKeyHasLostAVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(2 * wholeWait)
		g := guard.New(s, &guard.Options{
			Memory:    &mapMemory{m: map[string]guard.Remembered{"k": {Record: recordOf(t, "7")}}},
			Profile:   func(context.Context) (guard.Profile, error) { return guard.Profile{Pass: true, TimeLimited: true}, nil },
			RootStore: mems3.New(),
		})
		mustWaitFor(t, g, wholeWait)
	})
}

// An undatedLister is a store whose listings have no dates.
type undatedLister struct{ *mems3.Store }

func (s undatedLister) List(ctx context.Context, o guard.ListOptions) iter.Seq2[guard.Listed, error] {
	return func(yield func(guard.Listed, error) bool) {
		for entry, err := range s.Store.List(ctx, o) {
			entry.LastModified = time.Time{}
			if !yield(entry, err) {
				return
			}
		}
	}
}

func TestExpiredKeyWithAnUndatedMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(2 * wholeWait)
		mustWaitFor(t, limitedGuard(undatedLister{s}), wholeWait)
	})
}

func TestMarkerOnAWSMayAppearThreeDaysLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(3 * 24 * time.Hour)
		mustWaitFor(t, limitedGuardAt(s, "aws"), wholeWait)
		time.Sleep(wholeWait)
		mustPut(t, limitedGuardAt(s, "aws"), 9, "k", "old", withAdopt)
	})
}

// The test's clock begins at midnight, so the wait counts from the Guard's first sight of the marker.
func TestFailedListingDoesNotRestartTheWaitOfAnExpiredKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		m.Bucket.Versioning = guard.VersioningOn
		g := limitedGuard(m)
		adopt := &guard.PutOptions{Adopt: true}
		mustPut(t, g, 1, "k", "1", nil)
		m.Remove("k")
		wantRefusal(t, tryPut(t, g, 2, "k", "2", adopt), guard.ErrRepeatableETag)
		time.Sleep(8 * time.Minute)
		m.Before = once("list", 1, guard.ErrDenied)
		wantRefusal(t, tryPut(t, g, 2, "k", "2", adopt), guard.ErrFenceLost)
		mustPut(t, g, 2, "k", "2", adopt)
	})
}

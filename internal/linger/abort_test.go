package linger

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAbortFollowsOnlyAFailedCompletion(t *testing.T) {
	for answer, want := range map[error]int{nil: 0, errRefused: 1} {
		synctest.Test(t, func(t *testing.T) {
			var s Set
			_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, answer))
			aborts := 0
			putOff := s.PutOffAbort(t.Context(), "ours", func(context.Context) error {
				aborts++
				return nil
			})
			s.Drain(t.Context())
			if !putOff || aborts != want {
				t.Errorf("the answer %v was followed by %d aborts; put off: %t", answer, aborts, putOff)
			}
		})
	}
}

func TestLateAbortGetsTenSecondsOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, errRefused))
		ctx, cancel := context.WithCancel(t.Context())
		s.PutOffAbort(ctx, "ours", func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		cancel()
		drains(t, &s, time.Second+10*time.Second)
	})
}

// A store's late abort is its ordinary one, which asks again whether it must wait.
func TestAbortIsNotPutOffTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, errRefused))
		aborted := false
		var abort func(context.Context) error
		abort = func(ctx context.Context) error {
			aborted = !s.PutOffAbort(ctx, "ours", abort)
			return nil
		}
		s.PutOffAbort(t.Context(), "ours", abort)
		s.Drain(t.Context())
		if !aborted {
			t.Error("the upload was never aborted")
		}
	})
}

func TestAbortIsPutOffOnlyForALeftCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		putOff := func(upload string) bool {
			return s.PutOffAbort(t.Context(), upload, func(context.Context) error { return nil })
		}
		awaited := start(t.Context(), &s, Write{Upload: "awaited"}, answeredAfter(time.Second, nil))
		ctx, cancel := context.WithCancel(t.Context())
		cut := start(ctx, &s, Write{Upload: "cut"}, unconnected)
		cancel()
		synctest.Wait()
		for _, upload := range []string{"awaited", "cut", "unknown"} {
			if putOff(upload) {
				t.Errorf("the abort of the %s upload was put off", upload)
			}
		}
		<-awaited
		<-cut
	})
}

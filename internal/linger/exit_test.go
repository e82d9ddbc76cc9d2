package linger

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
)

func TestExitWaitsForTheWritesOfAllStores(t *testing.T) {
	t.Cleanup(func() { process = Set{} })
	synctest.Test(t, func(t *testing.T) {
		_ = abandon(t, new(Set), Write{}, answeredAfter(2*time.Second, nil))
		_ = abandon(t, new(Set), Write{}, answeredAfter(time.Second, nil))
		takes(t, 2*time.Second, "Exit", Exit)
	})
}

// A write that became sent while close waits for the others would be hung up on.
func TestCloseCutsUnsentWritesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		start(t.Context(), &s, Write{}, unanswered)
		unsent := start(t.Context(), &s, Write{}, unconnected)
		s.close()
		if len(unsent) == 0 {
			t.Error("the unsent write has gone on while close waited")
		}
		<-unsent
	})
}

func TestCloseDoesNotWaitForAnUnsentWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		unsent := start(t.Context(), &s, Write{}, unconnected)
		takes(t, 0, "close", s.close)
		<-unsent
	})
}

func TestCloseWaitsForAWriteWhoseCallerStillWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		ended := make(chan time.Time, 1)
		go func() {
			_, _ = s.Send(t.Context(), Write{}, unanswered)
			ended <- time.Now()
		}()
		synctest.Wait()
		begun := time.Now()
		s.close()
		if waited, lived := time.Since(begun), (<-ended).Sub(begun); waited != grace || lived != grace {
			t.Errorf("close has waited %s, and the request has gone on for %s", waited, lived)
		}
	})
}

func TestCloseLetsNoFurtherWriteLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		s.close()
		_, err := s.Send(t.Context(), Write{}, func(ctx context.Context, _ guard.Body) (guard.PutResult, error) {
			return guard.PutResult{}, ctx.Err()
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("its context has the error %v", err)
		}
	})
}

func TestCloseAbortsTheUploadOfAnUnansweredCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = s.Send(ctx, Write{Upload: "ours"}, unanswered)
		begun := time.Now()
		var abortedAfter time.Duration
		abort := func(ctx context.Context) error {
			time.Sleep(time.Second)
			abortedAfter = time.Since(begun)
			return ctx.Err()
		}
		if s.PutOffAbort(ctx, "another", abort) || !s.PutOffAbort(ctx, "ours", abort) {
			t.Fatal("the wrong abort was put off")
		}
		s.close()
		if abortedAfter != grace+time.Second {
			t.Errorf("the abort has ended after %s", abortedAfter)
		}
	})
}

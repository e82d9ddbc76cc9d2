package linger

import (
	"context"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// drains checks how long a Drain takes.
func drains(t *testing.T, s *Set, want time.Duration) {
	t.Helper()
	takes(t, want, "Drain", func() { s.Drain(t.Context()) })
}

func TestDrainWaitsForTheLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{}, answeredAfter(2*time.Second, nil))
		_ = abandon(t, &s, Write{}, answeredAfter(time.Second, errRefused))
		drains(t, &s, 2*time.Second)
	})
}

func TestDrainWaitsThreeSecondsFromWhenTheCallerLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		_ = abandon(t, &s, Write{}, unanswered)
		time.Sleep(time.Second)
		drains(t, &s, 2*time.Second)
		drains(t, &s, 0)
		synctest.Wait()
		if len(s.all()) != 1 {
			t.Error("Drain has hung up")
		}
	})
}

func TestDrainEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		start(t.Context(), &s, Write{}, unanswered)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		takes(t, time.Second, "Drain", func() { s.Drain(ctx) })
		drains(t, &s, 2*time.Second)
	})
}

func TestDrainSpendsNoGraceOnAnUnsentWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		defer s.close()
		start(t.Context(), &s, Write{}, func(ctx context.Context, body guard.Body) (guard.PutResult, error) {
			time.Sleep(time.Second)
			return unanswered(ctx, body)
		})
		drains(t, &s, 0)
		time.Sleep(2 * time.Second)
		drains(t, &s, 3*time.Second)
	})
}

func TestDrainDoesNotWaitForAWriteThatHasLostItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{}, func(ctx context.Context, body guard.Body) (guard.PutResult, error) {
			connect(ctx)
			time.Sleep(time.Second)
			httptrace.ContextClientTrace(Watch(ctx)).GetConn("store")
			return unconnected(ctx, body)
		})
		time.Sleep(1500 * time.Millisecond)
		drains(t, &s, 0)
		s.close()
	})
}

func TestDrainWaitsForAnAbortThatWasPutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		_ = abandon(t, &s, Write{Upload: "ours"}, answeredAfter(time.Second, errRefused))
		s.PutOffAbort(t.Context(), "ours", func(context.Context) error {
			time.Sleep(5 * time.Second)
			return nil
		})
		drains(t, &s, 6*time.Second)
	})
}

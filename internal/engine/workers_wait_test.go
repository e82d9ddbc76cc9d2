package engine_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// blockContent leaves a put in flight that names the ETag of "A". Until second 166, that blocks a put of "A", but no other.
func (e *workersFixture) blockContent() {
	e.Helper()
	e.writes(1, "A", engine.Created)
	e.next("send", losingRequest)
	e.is(errorOf(e.writeWith(e.Context(), e.worker(engine.Options{MaxAttempts: 1}), 2, "B", engine.PutOptions{})), engine.ErrOutcomeUnknown)
}

// awaitKey puts "A" under token 3, as a command does. It returns the waits that were announced.
func (e *workersFixture) awaitKey(ctx context.Context) (waits []engine.Waiting, err error) {
	g := e.worker(engine.Options{AwaitKeys: true, Waiting: func(w engine.Waiting) { waits = append(waits, w) }})
	_, err = e.writeWith(ctx, g, 3, "A", engine.PutOptions{})
	return waits, err
}

// A write that is interrupted while it waits is not refused, and reports when it becomes possible.
func TestWaitForAKeyIsInterrupted(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.blockContent()
		waits, err := e.awaitKey(e.cancelledAfter(20 * time.Second))
		e.says(err, "interrupted while waiting; nothing was written. Possible from 00:02:46Z")
		word, refused := engine.Explain(err)
		e.deeplyEqual([]any{word, refused, errors.As(err, new(*engine.WaitError)), len(waits)}, []any{"interrupted", false, true, 1})
		select {
		case <-waits[0].Over:
		default:
			e.Error("the wait is not over")
		}
	})
}

func TestNewerWriteEndsTheWaitForAKey(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.blockContent()
		var newer sync.WaitGroup
		defer newer.Wait()
		newer.Go(func() {
			time.Sleep(40 * time.Second)
			if _, err := e.writeWith(e.Context(), e.g, 4, "C", engine.PutOptions{}); err != nil {
				e.Error(err)
			}
		})
		e.takes(40*time.Second, time.Minute, func() { e.is(errorOf(e.awaitKey(e.Context())), engine.ErrStale) })
		e.holds(outputKey, "C")
	})
}

func TestWaitForAKeyOutlastsAShortOutageOfTheStore(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.blockContent()
		time.AfterFunc(40*time.Second, func() { e.next("head", losingRequest, losingRequest, losingRequest) })
		e.takes(165*time.Second, 168*time.Second, func() { e.is(errorOf(e.awaitKey(e.Context())), nil) })
		e.deeplyEqual(e.store.Newest(outputKey).Metadata[engine.RecordKey], e.record(3, engine.Live).String())
	})
}

// A write does not outlast its context while another write of the Guard waits for the fence.
func TestWaitForAnothersReadOfTheFenceEndsWithItsContext(t *testing.T) {
	for _, opened := range []bool{false, true} {
		withWorkers(t, func(e *workersFixture) {
			if opened {
				e.openScope()
			}
			e.next("read", arrivingAfter(time.Hour), arrivingAfter(time.Hour), arrivingAfter(time.Hour))
			var first sync.WaitGroup
			defer first.Wait()
			first.Go(func() { _, _ = e.g.Put(e.Context(), e.token(1), "out/first", engine.Bytes(nil), nil) })
			synctest.Wait()
			e.takes(time.Second, time.Second, func() {
				_, err := e.writeWith(e.within(time.Second), e.g, 1, "A", engine.PutOptions{})
				e.is(err, context.DeadlineExceeded)
				e.deeplyEqual(engine.ReasonOf(err), engine.Reason(""))
			})
		})
	}
}

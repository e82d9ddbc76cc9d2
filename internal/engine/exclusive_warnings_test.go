package engine_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A datedWarnings is a log handler that keeps each warning as a text such as "3s message".
type datedWarnings struct {
	slog.Handler
	mu   sync.Mutex
	said []string
}

func (*datedWarnings) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (w *datedWarnings) Handle(_ context.Context, r slog.Record) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.said = append(w.said, fakeClock(r.Time)+" "+r.Message)
	return nil
}

// about returns the warnings that contain words.
func (w *datedWarnings) about(words string) string {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(slices.DeleteFunc(slices.Clone(w.said), func(s string) bool { return !strings.Contains(s, words) }), "; ")
}

func TestLongWaitForAnOwnRequestIsLogged(t *testing.T) {
	for name, tt := range map[string]struct {
		options engine.Options
		err     error
		want    string
	}{
		"by default":      {want: "3s s3fence is waiting for its own request"},
		"with a callback": {options: engine.Options{Waiting: func(engine.Waiting) {}}},
		"without a wait":  {options: engine.Options{NoWait: true}, err: engine.ErrLeaseHeld},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				var log datedWarnings
				tt.options.Logger = slog.New(&log)
				_, s := e.afterLostDelete(tt.options)
				e.is(e.put(s, "out/k", "new"), tt.err)
				time.Sleep(time.Minute)
				e.deeplyEqual(log.about("is waiting"), tt.want)
			})
		})
	}
}

// Only a previous owner with an entry of its own could have handed over.
func TestLongWaitForAPreviousOwnerIsExplained(t *testing.T) {
	const waiting = "3s s3fence is waiting for the previous owner"
	for name, tt := range map[string]struct {
		entries, shared int
		options         engine.Options
		err             error
		want            string
	}{
		"an entry":        {entries: 1, want: waiting + ", which may have crashed, or exited without calling Guard.Release"},
		"a shared permit": {shared: 30, want: waiting},
		"no permit":       {},
		"with a callback": {entries: 1, options: engine.Options{Waiting: func(engine.Waiting) {}}},
		"without a wait":  {entries: 1, options: engine.Options{NoWait: true}, err: engine.ErrLeaseHeld},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.afterAFleet(tt.entries, tt.shared)
				var log datedWarnings
				tt.options.Logger = slog.New(&log)
				e.is(e.permitProcess(tt.options).claim(2), tt.err)
				time.Sleep(time.Minute)
				e.deeplyEqual(log.about("is waiting"), tt.want)
			})
		})
	}
}

func TestReleaseWarnsOfALostRequest(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var log datedWarnings
		g, _ := e.afterLostDelete(engine.Options{Logger: slog.New(&log)})
		e.is(g.Release(e.Context()), nil)
		e.deeplyEqual(log.about("no final response"), "0s a request got no final response; the next owner must wait until that request can no longer be applied")
	})
}

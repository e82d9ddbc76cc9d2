package console

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A terminal shows the remaining wait time.
func TestCountdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var term bytes.Buffer
		wait := func(a *Terminal, d time.Duration) (over chan struct{}) {
			over = make(chan struct{})
			a.CountDown(engine.Waiting{URL: "s3://b/k", For: d, Why: "the object had identical content a few minutes ago", Over: over})
			return over
		}
		a := &Terminal{w: &term}
		first := wait(a, 451*time.Second)
		time.Sleep(61500 * time.Millisecond)
		synctest.Wait()
		if got := last(term.String()); !strings.Contains(got, "waiting 6m30s") || !strings.Contains(got, "(60/451)") {
			t.Errorf("after 61 seconds: %q", got)
		}
		second := wait(a, 451*time.Second)
		time.Sleep(time.Second)
		synctest.Wait()
		if got := last(term.String()); !strings.Contains(got, "2 objects waiting 7m31s") {
			t.Errorf("two: %q", got)
		}
		close(first)
		close(second)
		synctest.Wait()
		if !strings.HasSuffix(term.String(), " \r") || a.shown.Load() != nil {
			t.Errorf("it leaves %q", last(term.String()))
		}
	})
}

// last is what the terminal shows on its last line.
func last(s string) string {
	s = strings.TrimRight(s, "\r ")
	return s[strings.LastIndexAny(s, "\r\n")+1:]
}

package cli

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Without a terminal, a wait gets one line.
func TestWaitingLine(t *testing.T) {
	var plain strings.Builder
	con := &Output{Stderr: &plain}
	con.AnnounceWait(engine.Waiting{URL: "s3://b/k", For: 451 * time.Second, Why: "an earlier write is unfinished"})
	const want = "s3fence: s3://b/k: an earlier write is unfinished: waiting up to 7m31s, until every older request has expired (--no-wait refuses instead)\n"
	if plain.String() != want {
		t.Errorf("%q, want %q", plain.String(), want)
	}
}

func TestConcurrentWaitsGetOneLine(t *testing.T) {
	var plain strings.Builder
	con := &Output{Stderr: &plain}
	for round := 1; round <= 2; round++ {
		over := make(chan struct{})
		for range 5 {
			con.AnnounceWait(engine.Waiting{For: time.Minute, Over: over})
		}
		close(over)
		if got := strings.Count(plain.String(), "waiting up to"); got != round {
			t.Errorf("%d rounds of waits printed %d lines", round, got)
		}
	}
}

// Under -q the full wait gets one line, and a hand-over none.
func TestWaitUnderQuiet(t *testing.T) {
	for lasts, lines := range map[time.Duration]int{2 * time.Second: 0, 13 * time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			con := &Output{Stderr: &out, Quiet: true}
			over := make(chan struct{})
			con.AnnounceWait(engine.Waiting{For: 13 * time.Minute, Over: over})
			time.Sleep(lasts)
			close(over)
			time.Sleep(time.Hour)
			synctest.Wait()
			if strings.Count(out.String(), "waiting up to 13m0s") != lines {
				t.Errorf("a wait of %v printed %q", lasts, &out)
			}
		})
	}
}

// The next owner's long wait would otherwise come without any sign of its cause.
func TestFailedReleaseIsShownUnderQuiet(t *testing.T) {
	var out strings.Builder
	con := &Output{Stderr: &out, Quiet: true}
	if err := con.OpenLog(); err != nil {
		t.Fatal(err)
	}
	con.WarnUnreleased(t.Context(), nil)
	for range 2 {
		con.WarnUnreleased(t.Context(), errors.New("the next owner has to wait"))
	}
	if want := "s3fence: warning: the next owner has to wait\n"; out.String() != want {
		t.Errorf("it printed %q, want %q", out.String(), want)
	}
}

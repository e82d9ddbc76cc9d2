package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Under -q the full wait gets one line, and a hand-over none.
func TestWaitUnderQuiet(t *testing.T) {
	for lasts, lines := range map[time.Duration]int{2 * time.Second: 0, 13 * time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			a := &app{streams: streams{stderr: &out, quiet: true}}
			over := make(chan struct{})
			a.waitingForOwner(engine.Waiting{For: 13 * time.Minute, Over: over})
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

//go:build unix

package supervise

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"testing"
	"testing/synctest"
	"time"
)

// Ctrl-C ends the command at once, but a busy machine may tell us much later.
func TestOutputInterruptedLate(t *testing.T) {
	// The command must not inherit an ignored INT, as it would in the background of a script.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, os.Interrupt)
	defer signal.Stop(caught)
	ignored := interruptIgnored
	interruptIgnored = false
	defer func() { interruptIgnored = ignored }()

	for _, tt := range []struct {
		script      string
		told        time.Duration
		interrupted bool
	}{
		{"kill -INT $$", 5 * time.Second, true},
		{"kill -INT $$", time.Hour, false},
		{"exit 1", signalDelay / 2, true},
		{"exit 1", time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(tt.told, cancel).Stop()
			out, err := Output(ctx, []string{"sh", "-c", tt.script}, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			_, err = io.ReadAll(out)
			if err == nil || errors.Is(err, context.Canceled) != tt.interrupted {
				t.Errorf("%q, told after %v: %v", tt.script, tt.told, err)
			}
		})
	}
}

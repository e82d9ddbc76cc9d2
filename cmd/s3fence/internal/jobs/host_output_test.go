package jobs

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
)

// Exit code 0 means that the reader has got the result of --json.
func TestFlushOutputAfterASuccess(t *testing.T) {
	for name, want := range map[string]int{"late reader": 0, "reader leaves": cli.ExitPipe, "signal": cli.ExitPipe} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			h := &Host{proc: &cli.Process{Cmd: new(cli.Command)}, queues: []*console.Queue{console.NewQueue(w), console.NewQueue(io.Discard)}}
			h.flagsOf = map[*cli.Command]*hostFlags{h.proc.Cmd: &hostFlags{maxRuntime: time.Second}}
			h.phases.overdueAt = time.Now().Add(time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if name == "signal" {
				cancel()
			}
			got := make(chan int)
			go func() {
				time.Sleep(time.Minute)
				n := 0
				if name == "late reader" {
					n, _ = r.Read(make([]byte, 9))
				}
				r.Close()
				got <- n
			}()
			fmt.Fprint(h.queues[0], "{}")
			code := h.FlushOutput(ctx, 0)
			w.Close() // as the exit does
			if n := <-got; code != want || (code == 0) != (n == 2) {
				t.Errorf("%s: exit code %d, and %d bytes were read", name, code, n)
			}
		})
	}
}

// Whatever has ended a run, and even if its job never started, an unread log does not keep it beyond --max-runtime.
func TestFlushOutputEndsAtMaxRuntime(t *testing.T) {
	for _, code := range []int{0, 3, 10, 17} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			defer r.Close()
			h := &Host{proc: &cli.Process{Cmd: new(cli.Command)}, queues: []*console.Queue{console.NewQueue(io.Discard), console.NewQueue(w)}}
			h.flagsOf = map[*cli.Command]*hostFlags{h.proc.Cmd: &hostFlags{maxRuntime: time.Minute}}
			if code != 17 {
				h.phases.overdueAt = time.Now().Add(time.Minute)
			}
			fmt.Fprintln(h.queues[1], "message")
			if got := h.FlushOutput(t.Context(), code); got != code { // a wait without end is a deadlock of the bubble
				t.Errorf("exit code %d, want %d", got, code)
			}
		})
	}
}

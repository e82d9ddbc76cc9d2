//go:build unix

package supervise

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A loop that never stops writing is named once after the first grace period, and again at the limit.
func TestLoopIsNamed(t *testing.T) {
	cmd, mark, said := scripted(t, `sh -c 'sleep 600 & echo $$; wait' &`)
	p := started(t, cmd, mark)
	loop := fmt.Sprintf("sh (pid %s)", strings.TrimSpace(wantLine(t, said, "\n")))
	<-p.ended

	var log strings.Builder
	var writes Writes
	j := &job{process: p, exited: true, Options: Options{
		Grace:    time.Hour,
		Owning:   t.Context(),
		Lapse:    new(Lapse),
		Log:      slog.New(slog.NewTextHandler(&log, nil)),
		Writes:   func() Writes { return writes },
		Stopping: func(error, string) {},
	}}
	writeAndPoll := func() {
		writes.Progress++
		j.linger(t.Context())
	}
	j.beginLingering(t.Context())
	writeAndPoll()
	if log.Len() > 0 {
		t.Errorf("in the first grace period it said %s", &log)
	}

	j.leftovers.since = time.Now().Add(-2 * j.Grace)
	writeAndPoll()
	writeAndPoll()
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), `processes="`+loop+`"`) {
		t.Errorf("after the first grace period it said %s", &log)
	}

	j.leftovers.limit = j.leftovers.since
	writeAndPoll()
	if !errors.Is(j.cause, ErrCutOff) || !strings.HasSuffix(j.cause.Error(), "the command has left "+loop) {
		t.Errorf("at the limit the cause is %v", j.cause)
	}
}

// The watchdog keeps the group of an ended command as a target until that is empty, and no longer.
func TestKillerForgetsAnEmptyGroup(t *testing.T) {
	member, _, _ := scripted(t, "exec sleep 600")
	member.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := member.Start(); err != nil {
		t.Fatal(err)
	}
	input, err := os.Create(t.TempDir() + "/targets")
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	tied := groupWatchdog{watchdog: &helper{input: input}}
	wantTargets := func(want string) {
		t.Helper()
		tied.forgetEmptyGroup()
		if got, _ := os.ReadFile(input.Name()); string(got) != want {
			t.Errorf("the killer was told %q, want %q", got, want)
		}
	}
	tied.commandStarted(member.Process.Pid)
	both := fmt.Sprintf("-%d 0\n", member.Process.Pid)
	wantTargets(both)
	_ = member.Process.Kill()
	_ = member.Wait()
	wantTargets(both + "0\n")
	wantTargets(both + "0\n")
}

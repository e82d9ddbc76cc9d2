package supervise

import (
	"io"
	"log/slog"
	"syscall"
	"testing"
	"time"
)

// A command that has left the session outlives the terminal's HUP, as it does without us.
func TestHangUpSparesAnotherSession(t *testing.T) {
	cmd, mark, said := scripted(t, `exec setsid sh -c 'echo ready; read go; echo finished'`)
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	// With a terminal the command begins in our group, so setsid does not fork.
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &process{family: family{pid: cmd.Process.Pid, shared: true, mark: mark}, command: cmd.Process}
	p.inside = newWitness(syscall.SysProcAttr{}, mark)
	p.outside = newWitness(syscall.SysProcAttr{Setpgid: true}, mark)
	t.Cleanup(p.close)
	wantLine(t, said, "ready")

	p.signalOnce(syscall.SIGHUP, time.Now())
	_, _ = io.WriteString(input, "\n") // the command may be gone
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	wantLine(t, said, "finished")
}

// A daemon that syncs after the command has ended may be the job itself, whose later writes would be lost.
func TestOnlyTheCommandsSyncExcusesADaemon(t *testing.T) {
	for _, early := range []bool{true, false} {
		cmd, mark, said := scripted(t, `setsid sh -c 'echo ready; sleep 600; true' &`)
		p := started(t, cmd, mark)
		wantLine(t, said, "ready")
		<-p.ended

		writes := Writes{Synced: early}
		reported := false
		j := &job{process: p, exited: true, Options: Options{
			Owning: t.Context(),
			Log:    slog.New(slog.DiscardHandler),
			Writes: func() Writes { return writes },
			Left:   func(string) { reported = true },
		}}
		j.beginLingering(t.Context())
		writes.Synced = true
		if over := j.linger(t.Context()); !over || reported == early {
			t.Errorf("synced before the command ended: %v, over: %v, reported: %v", early, over, reported)
		}
	}
}

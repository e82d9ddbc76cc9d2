package supervise

import (
	"io"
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

//go:build unix

package supervise

import (
	"bufio"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// A container's first process, or timeout, passes on a signal that we have got from its sender too.
// The command gets the two as one, and any other signal as well.
func TestCopyOfASignal(t *testing.T) {
	cmd := exec.Command("sh", "-c", `trap "echo TERM" TERM; echo ready; while :; do sleep 0.05; done`)
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout = in
	mark := newMark()
	cmd.Env = append(cmd.Environ(), mark)
	p, err := start(cmd, Options{Mark: mark, SingleChild: true})
	in.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	defer p.kill()
	said := bufio.NewReader(out)
	if _, err := said.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	j := &job{process: p, signals: make(chan arrival, 3)}
	j.signals <- arrival{syscall.SIGTERM, time.Now()}
	j.signals <- arrival{syscall.SIGTERM, time.Now()}
	j.forward(<-j.signals)
	if first, err := said.ReadString('\n'); first != "TERM\n" || len(j.signals) > 0 {
		t.Errorf("it said %q, %v, and %d signals are still to be passed on", first, err, len(j.signals))
	}
	j.signals <- arrival{syscall.SIGUSR1, time.Now()}
	j.forward(arrival{syscall.SIGTERM, time.Now()})
	if len(j.signals) != 1 {
		t.Errorf("%d signals are still to be passed on, want USR1", len(j.signals))
	}
}

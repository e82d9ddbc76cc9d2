//go:build unix

package supervise

import (
	"fmt"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// CanSuspend reports whether this system can suspend a command.
const CanSuspend = true

// A suspension has stopped a command's processes.
type suspension struct {
	known map[int]bool // the targets that the rescuer was told of

	// The rescuer ends the suspension if we are killed. Nobody would confirm the lease any more,
	// so the processes get TERM first. It is nil on a system without a shell.
	rescuer *exec.Cmd
	targets io.WriteCloser
}

// rescue reads targets until its input ends, which it does with us.
const rescue = `trap '' INT TERM HUP QUIT USR1 USR2
while read -r target; do all="$target $all"; done
kill -TERM $all; kill -CONT $all`

func newSuspension(mark string) *suspension {
	s := &suspension{known: make(map[int]bool)}
	cmd := exec.Command("/bin/sh", "-c", rescue)
	cmd.Env = []string{mark}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // out of reach of what kills our group
	targets, err := cmd.StdinPipe()
	if err == nil && cmd.Start() == nil {
		s.rescuer = cmd
		s.targets = targets
	}
	return s
}

// add tells the rescuer of targets, and reports whether any was new.
func (s *suspension) add(targets []int) (added bool) {
	for _, target := range targets {
		if !s.known[target] && s.rescuer != nil {
			fmt.Fprintln(s.targets, target)
		}
		added = added || !s.known[target]
		s.known[target] = true
	}
	return added
}

// A parent must not find its child stopped. Wrappers such as su then stop themselves, and a shell with
// job control goes on with its next line. So parents stop first, and go on last.

// stopPatience is how long a suspension waits for the parents to stop. It is short, because the next
// owner may be about to start.
var stopPatience = 250 * time.Millisecond

// suspend stops all processes. It may be repeated.
func (p *process) suspend() {
	if p.suspension == nil {
		p.suspension = newSuspension(p.mark)
	}
	deadline := time.Now().Add(stopPatience)
	for range maxRounds {
		m := p.members()
		added := p.suspension.add(m.all())
		for _, parent := range m.running {
			stopAndWait(parent, deadline)
		}
		send(m.all(), syscall.SIGSTOP)
		if !added {
			return
		}
	}
}

func stopAndWait(pid int, deadline time.Time) {
	if syscall.Kill(pid, syscall.SIGSTOP) != nil {
		return
	}
	for time.Now().Before(deadline) && runs(pid) {
		time.Sleep(time.Millisecond)
	}
}

// wakeParents continues the parents that have stopped themselves after a suspension. script does that
// in any order of the signals, because it still finds the SIGCHLD of its child's stop. A stopped
// process without a child is continued too: it may be such a parent, whose child has ended.
func (p *process) wakeParents() {
	send(p.members().stalled, syscall.SIGCONT)
}

// resume ends a suspension, if there is one.
func (p *process) resume() {
	s := p.suspension
	if s == nil {
		return
	}
	p.suspension = nil
	m := p.members()
	slices.Reverse(m.each)
	send(m.each, syscall.SIGCONT)
	send(m.group, syscall.SIGCONT) // it may have members that are not listed, such as the witness
	if s.rescuer != nil {
		_ = s.rescuer.Process.Kill()
		_ = s.rescuer.Wait()
	}
}

//go:build unix

package supervise

import (
	"slices"
	"syscall"
	"time"
)

// CanSuspend reports whether this system can suspend a command.
const CanSuspend = true

// A suspension has stopped a command's processes.
type suspension struct {
	known map[int]bool // the targets that were stopped
	// theirs were suspended by a nested run before, and wait for that run's lease.
	theirs []int
	// watchdog kills the processes if we are killed, since nobody would confirm the lease any more. It is out
	// of reach of what kills our group.
	watchdog *helper
}

// add notes targets, and reports whether any was new.
func (s *suspension) add(targets []int) (added bool) {
	for _, target := range targets {
		added = added || !s.known[target]
		s.known[target] = true
	}
	return added
}

// A parent must not find its child stopped. Wrappers such as su then stop themselves, and a shell with
// job control goes on with its next line. So parents stop first, and go on last.

// stopTimeout is how long a suspension waits for the parents to stop. It is short, because the next
// owner may be about to start.
var stopTimeout = 250 * time.Millisecond

// suspend stops all processes. It may be repeated.
func (p *process) suspend() {
	if p.suspension == nil {
		p.suspension = &suspension{
			known:    make(map[int]bool),
			theirs:   p.members().stoppedByNested,
			watchdog: startHelper(watchdogScript, syscall.SysProcAttr{Setsid: true}, p.mark),
		}
	}
	deadline := time.Now().Add(stopTimeout)
	for range maxRounds {
		m := p.members()
		p.suspension.watchdog.tell(m.childrenFirst()...)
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

// wakeParents continues the parents that have stopped themselves after a suspension. script(1) does
// that in any order of the signals, because it still finds the SIGCHLD of its child's stop. A stopped
// process without a child is continued too: it may be such a parent, whose child has ended.
func (p *process) wakeParents() {
	send(p.members().stoppedOtherwise, syscall.SIGCONT)
}

// resume ends a suspension, if there is one.
func (p *process) resume() {
	s := p.suspension
	if s == nil {
		return
	}
	p.suspension = nil
	ours := slices.DeleteFunc(p.members().childrenFirst(), func(pid int) bool { return slices.Contains(s.theirs, pid) })
	send(ours, syscall.SIGCONT)
	s.watchdog.dismiss()
}

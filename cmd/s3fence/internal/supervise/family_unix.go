//go:build unix

package supervise

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
)

// A listed process has not ended.
type listed struct {
	parent, group    int
	stopped          bool
	ignoresInterrupt bool   // it is known to ignore INT
	started          string // with the pid, it identifies the process
	// variable returns the part of its first environment that begins with NAME=, or "".
	variable func(name string) string
}

// A family is a command's processes. They are distinguished from others by their group, by their
// ancestors, and by a mark that they inherit.
type family struct {
	pid    int
	leader int            // of the group in which the command began, unless that is ours
	shared bool           // the command is in our group
	mark   string         // NAME=VALUE, which only their environments have
	known  map[int]string // those that were found last time, and when they started
}

// members are targets for kill(2), parents before their children.
type members struct {
	group  []int // those in the command's groups
	strays []int // those outside of them
	nested []int // strays with another mark: their own supervisor passes signals on to them
	alive  bool  // any is left
	each   []int // every one of them, by its own id
	// roots are those whose parent is not among them.
	roots []int
	// running are those that have a child, and are not stopped.
	running []int
	// stoppedOtherwise are stopped, but not by a nested run: a child of theirs is running, or they have our own
	// mark and no child left.
	stoppedOtherwise []int
	// stoppedByNested are stopped, and have the mark of a nested run.
	stoppedByNested []int
	// ignoringInterrupt are those in the command's groups that ignore INT, as the background processes of a script do.
	ignoringInterrupt []int
	// unlisted is set if the system shows no processes. Only the command, or its group, is found then.
	unlisted bool
}

func (m members) all() []int { return slices.Concat(m.group, m.strays, m.nested) }

// childrenFirst returns all targets in the order in which to wake or kill stopped processes. If a parent
// died first, the system could wake its children. The groups come last, for members that are not listed.
func (m members) childrenFirst() []int {
	each := slices.Clone(m.each)
	slices.Reverse(each)
	return append(each, m.group...)
}

// wake continues targets, so that they get a signal even if they are stopped. Only a nested run may wake
// what it has suspended.
func (m members) wake(targets []int) {
	for _, target := range targets {
		if !slices.Contains(m.stoppedByNested, target) {
			_ = syscall.Kill(target, syscall.SIGCONT) // it may have ended
		}
	}
}

func (m members) terminate(targets []int) {
	send(targets, syscall.SIGTERM)
	m.wake(targets)
}

// whole returns the targets that are known without a list. Unless the command is in our group, they are
// the group in which it began, and the one that it may have created since, as timeout and setsid do.
func (f *family) whole() []int {
	if f.shared {
		return []int{f.pid}
	}
	return slices.Compact([]int{-f.leader, -f.pid})
}

// members returns the processes that have not ended.
func (f *family) members() (m members) {
	all, err := list()
	if err != nil {
		existing := slices.DeleteFunc(f.whole(), func(target int) bool { return errors.Is(syscall.Kill(target, 0), syscall.ESRCH) })
		return members{group: existing, alive: len(existing) > 0, unlisted: true}
	}
	if !f.shared {
		m.group = f.whole()
	}
	name, _, _ := strings.Cut(f.mark, "=")
	ours := make(map[int]string)
	seen := make(map[int]bool)
	hasMark := make(map[int]bool)
	var visit func(pid int) bool
	visit = func(pid int) bool {
		p, exists := all[pid]
		if !exists || seen[pid] {
			return ours[pid] != ""
		}
		seen[pid] = true
		isChild := p.parent == os.Getpid()
		if isChild && pid != f.pid { // one of our helpers, such as a witness
			return false
		}
		mark := p.variable(name)
		marked := mark == f.mark || strings.HasPrefix(mark, f.mark+" ")
		inOwnGroup := !f.shared && (p.group == f.leader || p.group == f.pid)
		inOurGroup := f.shared && p.group == syscall.Getpgrp()
		recognised := visit(p.parent) || marked || isChild || f.known[pid] == p.started || inOwnGroup
		if !recognised && !inheritsMark(pid, f.mark) {
			return false
		}
		ours[pid] = p.started
		hasMark[pid] = marked
		m.each = append(m.each, pid)
		if p.stopped && !marked && mark != "" {
			m.stoppedByNested = append(m.stoppedByNested, pid)
		}
		if p.ignoresInterrupt && (inOwnGroup || inOurGroup) {
			m.ignoringInterrupt = append(m.ignoringInterrupt, pid)
		}
		switch {
		case inOwnGroup:
		case inOurGroup:
			m.group = append(m.group, pid)
		case marked || mark == "":
			m.strays = append(m.strays, pid)
		default:
			m.nested = append(m.nested, pid)
		}
		return true
	}
	for pid := range all {
		visit(pid)
	}
	hasChild := make(map[int]bool)
	childRuns := make(map[int]bool)
	for pid := range ours {
		p := all[pid]
		hasChild[p.parent] = true
		childRuns[p.parent] = childRuns[p.parent] || !p.stopped
	}
	for _, pid := range m.each {
		if ours[all[pid].parent] == "" {
			m.roots = append(m.roots, pid)
		}
		switch stopped := all[pid].stopped; {
		case !stopped && hasChild[pid]:
			m.running = append(m.running, pid)
		case stopped && childRuns[pid], stopped && hasMark[pid] && !hasChild[pid]:
			m.stoppedOtherwise = append(m.stoppedOtherwise, pid)
		}
	}
	f.known = ours
	m.alive = len(ours) > 0
	return m
}

// probe returns the error that a signal to a process would get. A test replaces it.
var probe = func(pid int) error { return syscall.Kill(pid, 0) }

// denied reports whether we may not signal one of the topmost processes. Those below them do not count,
// because a parent such as sudo passes signals on.
func (f *family) denied() bool {
	return slices.ContainsFunc(f.members().roots, func(pid int) bool { return errors.Is(probe(pid), syscall.EPERM) })
}

// descendants returns the processes below pid, parents before their children. Without a list, it finds none.
func descendants(pid int) []int {
	all, _ := list()
	children := make(map[int][]int)
	for child, p := range all {
		children[p.parent] = append(children[p.parent], child)
	}
	found := []int{pid}
	for i := 0; i < len(found); i++ {
		parent := found[i]
		found = append(found, children[parent]...)
		delete(children, parent) // a list is not atomic, so it may have a cycle
	}
	return found[1:]
}

// terminateTree gives TERM to a process and to those below it. The process is first, so that a script does not
// begin its next step.
func terminateTree(p *os.Process) error {
	steps := descendants(p.Pid) // before the signal makes orphans of them
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	send(steps, syscall.SIGTERM)
	return nil
}

// maxNames is how many processes a message names.
const maxNames = 5

// names lists the processes for a message, without those that they have started. It leaves out their
// arguments, which may hold credentials.
func (f *family) names() string {
	roots := f.members().roots
	slices.Sort(roots)
	var names []string
	for _, pid := range roots {
		if name := nameOf(pid); name != "" {
			names = append(names, fmt.Sprintf("%s (pid %d)", name, pid))
		}
	}
	if len(names) > maxNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return strings.Join(names, ", ")
}

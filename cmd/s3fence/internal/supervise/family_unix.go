//go:build unix

package supervise

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
)

// A listed process has not ended.
type listed struct {
	parent, group int
	stopped       bool
	started       string // with the pid, it identifies the process
	// variable returns the part of its first environment that begins with NAME=, or "".
	variable func(name string) string
}

// A family is a command's processes. They are told from others by their group, by their ancestors,
// and by a variable of their environment.
type family struct {
	pid    int
	shared bool           // the command is in our group
	mark   string         // NAME=VALUE, which only their environments have
	known  map[int]string // those that were found last time, and when they started
}

// members are targets for kill(2), parents before their children.
type members struct {
	group  []int // those in the command's group
	strays []int // those outside of it
	nested []int // strays with another mark: their own supervisor passes signals on to them
	alive  bool  // any is left
	each   []int // every one of them, by its own id
	// running are those that have a child, and are not stopped.
	running []int
	// stalled are stopped, but not by a nested run: a child of theirs is running, or they have our own
	// mark and no child left.
	stalled []int
	// unlisted is set if the system shows no processes. Only the command, or its group, is found then.
	unlisted bool
}

func (m members) all() []int { return slices.Concat(m.group, m.strays, m.nested) }

// members returns the processes that have not ended.
func (f *family) members() (m members) {
	group := f.pid
	whole := -f.pid
	if f.shared {
		group = syscall.Getpgrp()
		whole = f.pid
	}
	all, err := list()
	if err != nil {
		m.unlisted = true
		if m.alive = !errors.Is(syscall.Kill(whole, 0), syscall.ESRCH); m.alive {
			m.group = []int{whole}
		}
		return m
	}
	if !f.shared {
		m.group = []int{whole}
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
		if !visit(p.parent) && !marked && !isChild && f.known[pid] != p.started && (f.shared || p.group != group) {
			return false
		}
		ours[pid] = p.started
		hasMark[pid] = marked
		m.each = append(m.each, pid)
		switch {
		case p.group == group && !f.shared:
		case p.group == group:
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
		switch stopped := all[pid].stopped; {
		case !stopped && hasChild[pid]:
			m.running = append(m.running, pid)
		case stopped && childRuns[pid], stopped && hasMark[pid] && !hasChild[pid]:
			m.stalled = append(m.stalled, pid)
		}
	}
	f.known = ours
	m.alive = len(ours) > 0
	return m
}

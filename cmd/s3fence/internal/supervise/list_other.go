//go:build unix && !linux

package supervise

import (
	"fmt"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// ps runs in a group of its own, so that it does not list itself among ours.
func ps(args ...string) (string, error) {
	cmd := exec.Command("/bin/ps", args...)
	cmd.Env = []string{"LC_ALL=C"} // for the form of a date
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.Output()
	return string(out), err
}

// list returns all processes by their ids.
func list() (map[int]listed, error) {
	withEnvironment := "-e"
	if runtime.GOOS == "darwin" {
		withEnvironment = "-E"
	}
	out, err := ps("-A", withEnvironment, "-ww", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "lstart=", "-o", "command=")
	all := make(map[int]listed)
	for line := range strings.Lines(out) {
		var pid int
		var p listed
		var state, weekday, month, day, clock string
		if _, err := fmt.Sscan(line, &pid, &p.parent, &p.group, &state, &weekday, &month, &day, &clock); err != nil || state[0] == 'Z' {
			continue
		}
		p.stopped = state[0] == 'T'
		p.started = weekday + month + day + clock
		p.variable = func(name string) string { // with the rest of the line: a value may have spaces
			if i := strings.LastIndex(line, " "+name+"="); i >= 0 {
				return strings.TrimSpace(line[i:])
			}
			return ""
		}
		all[pid] = p
	}
	return all, err
}

// runs reports whether a process has neither stopped nor ended.
func runs(pid int) bool {
	out, _ := ps("-o", "stat=", "-p", strconv.Itoa(pid))
	state := strings.TrimSpace(out)
	return state != "" && state[0] != 'T' && state[0] != 'Z'
}

// programOf returns the path of the program that a process runs, or "".
func programOf(pid int) string {
	out, _ := ps("-o", "comm=", "-p", strconv.Itoa(pid))
	return strings.TrimPrefix(strings.TrimSpace(out), "-") // a login shell's name has a dash
}

// nameOf returns the short name of the program that a process runs, or "".
func nameOf(pid int) string {
	program := programOf(pid)
	_, name, _ := strings.CutLast("/"+program, "/")
	return name
}

// argumentsOf returns the words of a process's command line.
func argumentsOf(pid int) []string {
	out, _ := ps("-ww", "-o", "command=", "-p", strconv.Itoa(pid))
	return strings.Fields(out)
}

// mayBeInsideWrite is true, because this system does not show where a process has stopped.
func mayBeInsideWrite(int) bool { return true }

// markChildren does nothing: on this system, only the environment has the mark.
func markChildren(string) (undo func()) { return func() {} }

func inheritsMark(int, string) bool { return false }

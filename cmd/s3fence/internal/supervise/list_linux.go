package supervise

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// list returns the processes that are not older than ours, by their ids.
func list() (map[int]listed, error) {
	// /proc may be missing, or be that of another PID namespace.
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil, errors.New("/proc does not show our processes")
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	_, ours := stat(os.Getpid())
	all := make(map[int]listed)
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if p, ticks := stat(pid); p.started != "" && ticks >= ours {
				all[pid] = p
			}
		}
	}
	return all, nil
}

// stat returns a process and the time of its start, or zeros if it has ended.
func stat(pid int) (p listed, ticks uint64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// The program's name, in parentheses, may contain anything.
	f := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	const state, parent, group, started, ignored = 0, 1, 2, 19, 30
	if len(f) <= ignored || f[state] == "Z" {
		return p, 0
	}
	p.parent, _ = strconv.Atoi(f[parent])
	p.group, _ = strconv.Atoi(f[group])
	p.stopped = f[state] == "T" || f[state] == "t"
	mask, _ := strconv.ParseUint(f[ignored], 10, 64)
	p.ignoresInterrupt = mask&(1<<(syscall.SIGINT-1)) != 0
	p.started = f[started]
	p.variable = func(name string) string {
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		for kv := range strings.SplitSeq(string(env), "\x00") {
			if strings.HasPrefix(kv, name+"=") {
				return kv
			}
		}
		return ""
	}
	ticks, _ = strconv.ParseUint(p.started, 10, 64)
	return p, ticks
}

// runs reports whether a process has neither stopped nor ended.
func runs(pid int) bool {
	p, _ := stat(pid)
	return p.started != "" && !p.stopped
}

// programOf returns the path of the program that a process runs, or "".
func programOf(pid int) string {
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return strings.TrimSuffix(path, " (deleted)")
}

// nameOf returns the short name of the program or script that a process runs, or "".
func nameOf(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.TrimSpace(string(name))
}

// argumentsOf returns a process's command line.
func argumentsOf(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Split(string(text), "\x00")
}

// pipeBuf is the size up to which a write to a pipe is atomic.
const pipeBuf = 4096

// showsStoppedCall reports whether /proc is known to show the system call in which a thread was stopped. On arm64 it
// shows -1, as it does outside of a call. A test replaces it.
var showsStoppedCall = runtime.GOARCH == "amd64"

// mayBeInsideWrite reports whether SIGSTOP may have cut short a process's write to its standard output. No signal
// interrupts a write to a regular file.
func mayBeInsideWrite(pid int) bool {
	if output, err := os.Stat(fmt.Sprintf("/proc/%d/fd/1", pid)); err != nil || output.Mode().IsRegular() {
		return false
	}
	if !showsStoppedCall {
		return true
	}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	for _, thread := range threads {
		var call int
		var fd, buffer, size uint64
		text, known := systemCallOf(thread)
		_, _ = fmt.Sscan(text, &call, &fd, &buffer, &size) // outside of a call, the number is -1
		if !known || (call == syscall.SYS_WRITE && fd == 1 && size > pipeBuf) {
			return true
		}
	}
	return false
}

// systemCallOf returns the number and the arguments of the system call in which a thread has stopped, given its
// directory. It waits for a thread that has had no processor since the signal.
func systemCallOf(thread string) (text string, known bool) {
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		b, err := os.ReadFile(thread + "/syscall")
		if !bytes.HasPrefix(b, []byte("running")) {
			return string(b), err == nil
		}
	}
	return "", false
}

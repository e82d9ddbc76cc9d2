package rounds

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/metrics"
	"strconv"
	"strings"
)

// Supported returns an error if this system does not show the threads and the children of a process.
func Supported() error {
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return errors.New("counting round trips needs Linux, with /proc/PID/task/TID/children")
	}
	return nil
}

// A Process is a client, together with its descendants.
type Process struct {
	pid int
	// Peaks has the peak memory in MiB of each program, by its name, as of the last time that all were idle.
	Peaks map[string]float64
}

// Watch returns the process with this id.
func Watch(pid int) *Process { return &Process{pid: pid, Peaks: map[string]float64{}} }

// Idle reports whether all threads of the client sleep, and the proxy in this process has nothing to do either. A
// thread that waits for a core is not asleep, so a busy machine does not end a round early.
func (p *Process) Idle() bool {
	if proxyBusy() {
		return false
	}
	pids, asleep := sleepers(p.pid)
	if !asleep {
		return false
	}
	for _, pid := range pids {
		p.notePeak(pid)
	}
	return true
}

// proxyBusy reports whether any goroutine but the caller can run.
func proxyBusy() bool {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()+samples[1].Value.Uint64() > 1
}

// sleepers returns a process and its descendants, if all of their threads sleep. A thread that has exited has no files.
func sleepers(pid int) (pids []int, asleep bool) {
	dir := fmt.Sprintf("/proc/%d/task", pid)
	threads, _ := os.ReadDir(dir)
	pids = []int{pid}
	for _, thread := range threads {
		stat, _ := os.ReadFile(filepath.Join(dir, thread.Name(), "stat"))
		state := stat[bytes.LastIndexByte(stat, ')')+1:] // it follows the name, which may contain anything
		if bytes.HasPrefix(state, []byte(" R")) || bytes.HasPrefix(state, []byte(" D")) {
			return nil, false
		}
		children, _ := os.ReadFile(filepath.Join(dir, thread.Name(), "children"))
		for child := range strings.FieldsSeq(string(children)) {
			id, _ := strconv.Atoi(child)
			more, asleep := sleepers(id)
			if !asleep {
				return nil, false
			}
			pids = append(pids, more...)
		}
	}
	return pids, true
}

func (p *Process) notePeak(pid int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	var name string
	for line := range strings.Lines(string(status)) {
		switch field, value, _ := strings.Cut(line, ":"); field {
		case "Name":
			name = strings.TrimSpace(value)
		case "VmHWM":
			kib, _ := strconv.ParseFloat(strings.Fields(value)[0], 64)
			p.Peaks[name] = max(p.Peaks[name], kib/1024)
		}
	}
}

package supervise

// A process that sets its title overwrites the environment that /proc shows, and with it the job's mark. So the job
// also inherits the mark as a number, in its soft limit on file locks. Linux does not enforce that limit.

import (
	"bytes"
	"fmt"
	"hash/crc64"
	"os"

	"golang.org/x/sys/unix"
)

// limitOf returns the limit that stands for a mark. It is large, in case a program reads it.
func limitOf(mark string) uint64 {
	return 1<<62 | crc64.Checksum([]byte(mark), crc64.MakeTable(crc64.ECMA))>>2
}

// markChildren gives the limit to the processes that we start, until undo is called. Under a lower hard limit, they
// have only the variable.
func markChildren(mark string) (undo func()) {
	var was unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_LOCKS, &was) != nil || unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: limitOf(mark), Max: was.Max}) != nil {
		return func() {}
	}
	return func() { _ = unix.Setrlimit(unix.RLIMIT_LOCKS, &was) }
}

// inheritsMark reports whether a process has the limit of a mark. Unlike prlimit(2), /proc shows that of any user.
func inheritsMark(pid int, mark string) bool {
	limits, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	_, values, _ := bytes.Cut(limits, []byte("Max file locks"))
	var soft uint64
	_, err := fmt.Sscan(string(values), &soft)
	return err == nil && soft == limitOf(mark)
}

//go:build unix

package pool

import (
	"math"
	"syscall"
)

// systemFileLimit returns the soft limit, which Go raises to about the hard limit when the process starts.
func systemFileLimit() int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int64(min(limit.Cur, math.MaxInt32))
}

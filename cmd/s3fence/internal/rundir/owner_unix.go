//go:build unix

package rundir

import (
	"os"
	"syscall"
)

// isOurFolder reports whether name is a directory that this user owns, and not a symbolic link.
func isOurFolder(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.IsDir() && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}

//go:build unix

package fspath

import (
	"io/fs"
	"os"
	"syscall"
)

// ours reports whether the file belongs to the user of this process.
func ours(file fs.FileInfo) bool {
	stat, ok := file.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}

func sameOwner(a, b fs.FileInfo) bool {
	first, _ := a.Sys().(*syscall.Stat_t)
	second, _ := b.Sys().(*syscall.Stat_t)
	return first != nil && second != nil && first.Uid == second.Uid
}

// inherit calls chown only for what differs. Some file systems refuse every chown, and a service with systemd's
// SystemCallFilter=~@privileged is killed for it.
func inherit(f *os.File, old fs.FileInfo) {
	info, err := f.Stat()
	if err != nil {
		return
	}
	is, _ := info.Sys().(*syscall.Stat_t)
	was, _ := old.Sys().(*syscall.Stat_t)
	if is == nil || was == nil {
		return
	}
	perm := old.Mode().Perm()
	if is.Gid != was.Gid && f.Chown(-1, int(was.Gid)) != nil {
		perm = perm&^0o070 | (perm&0o007)<<3 // our group gets what others had
	}
	if f.Chmod(perm) != nil || is.Uid == was.Uid || f.Chown(int(was.Uid), -1) != nil {
		return
	}
	// A container may let root chown a file, but not modify another user's file. The caller could then not
	// set the modification time, so undo the chown.
	if f.Chmod(perm) != nil {
		_ = f.Chown(os.Geteuid(), -1)
	}
}

package fspath

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Foreign reports whether old, the file or link at name, belongs to another user and is in a sticky directory
// such as /tmp. Anybody may have put it there, so its replacement gets only [PermOver], and must not
// [Inherit]. A file of the directory's owner is not foreign. stat is [os.Stat] or [os.Root.Stat].
func Foreign(stat func(string) (fs.FileInfo, error), name string, old fs.FileInfo) bool {
	if old == nil || ours(old) {
		return false
	}
	folder, err := stat(filepath.Dir(name))
	return err != nil || (folder.Mode()&fs.ModeSticky != 0 && !sameOwner(old, folder))
}

// PermOver returns the permissions with which to create a file that will replace old, which may be nil. The
// replacement of a private file is private from the start. The permissions are never wider than the default,
// and let the owner read and write.
func PermOver(old fs.FileInfo) fs.FileMode {
	if old == nil || !old.Mode().IsRegular() {
		return 0o666
	}
	return old.Mode().Perm()&0o666 | 0o600
}

// Inherit gives f the owner, group and permissions of old, which f will replace, if old is a regular file. It
// skips changes that this process may not make, or that the file system does not support.
func Inherit(f *os.File, old fs.FileInfo) {
	if old != nil && old.Mode().IsRegular() {
		inherit(f, old)
	}
}

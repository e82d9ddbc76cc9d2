package fspath

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Foreign reports whether old, the file or link of this name, is another user's in a sticky folder such as /tmp.
// Anybody may have put it there, so its successor gets only [PermOver], and must not [Inherit].
// A file of the folder's owner is not foreign. stat is [os.Stat] or [os.Root.Stat].
func Foreign(stat func(string) (fs.FileInfo, error), name string, old fs.FileInfo) bool {
	if old == nil || ours(old) {
		return false
	}
	folder, err := stat(filepath.Dir(name))
	return err != nil || (folder.Mode()&fs.ModeSticky != 0 && !sameOwner(old, folder))
}

// PermOver returns the permissions with which to create a file that will take the place of old, which may
// be nil. The successor of a private file is private from the start. They are never wider than the default,
// and let the owner read and write.
func PermOver(old fs.FileInfo) fs.FileMode {
	if old == nil || !old.Mode().IsRegular() {
		return 0o666
	}
	return old.Mode().Perm()&0o666 | 0o600
}

// Inherit gives f the owner, group and permissions of old, whose place it will take, if that is a regular
// file. It leaves out what this process may not do, or the file system can't.
func Inherit(f *os.File, old fs.FileInfo) {
	if old != nil && old.Mode().IsRegular() {
		inherit(f, old)
	}
}

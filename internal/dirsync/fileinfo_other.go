//go:build !windows

package dirsync

import (
	"cmp"
	"io/fs"
	"time"
)

// entryInfo describes a directory entry, which has the given name in fsys.
func entryInfo(_ fs.FS, _ string, e fs.DirEntry) (fs.FileInfo, error) { return e.Info() }

// withInode returns an open file's info in the form that [fingerprint] needs.
func withInode(_ fs.File, fi fs.FileInfo) fs.FileInfo { return fi }

// withInodeAt is withInode for a file that is not open.
func withInodeAt(_ fs.FS, _ string, fi fs.FileInfo) fs.FileInfo { return fi }

// downloadFingerprint is fingerprint for a downloaded file, whose time comes from its object and not from a build.
func downloadFingerprint(fi fs.FileInfo) time.Time { return cmp.Or(fingerprint(fi), fi.ModTime()) }

package dirsync

import (
	"io/fs"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// entryInfo describes a directory entry, which has the given name in fsys. The entry itself may have an
// outdated size and time, and on volumes without object ids it lacks what os.SameFile compares.
func entryInfo(fsys fs.FS, name string, e fs.DirEntry) (fs.FileInfo, error) {
	fi, err := e.Info()
	if err != nil || !isLocal(fi) {
		return fi, err
	}
	return fs.Lstat(fsys, name)
}

// isLocal reports whether fi comes from the operating system.
func isLocal(fi fs.FileInfo) bool {
	_, ok := fi.Sys().(*syscall.Win32FileAttributeData)
	return ok
}

// An inodeInfo adds a file's change time and id, which package os does not report. Both are zero if they
// are unknown, and the file then has no fingerprint.
type inodeInfo struct {
	fs.FileInfo
	changed time.Time
	id      uint64
}

func (fi inodeInfo) inode() (time.Time, uint64) { return fi.changed, fi.id }

// fileBasicInfo is Windows' FILE_BASIC_INFO.
type fileBasicInfo struct {
	_, _, _ int64
	changed windows.Filetime
	_, _    uint32
}

// withInode returns an open file's info in the form that [fingerprint] needs.
func withInode(f fs.File, fi fs.FileInfo) fs.FileInfo {
	if !isLocal(fi) {
		return fi
	}
	unknown := inodeInfo{FileInfo: fi}
	file, ok := f.(*os.File)
	if !ok {
		return unknown
	}
	handle := windows.Handle(file.Fd())
	var basic fileBasicInfo
	err := windows.GetFileInformationByHandleEx(handle, windows.FileBasicInfo, (*byte)(unsafe.Pointer(&basic)), uint32(unsafe.Sizeof(basic)))
	if err != nil || basic.changed == (windows.Filetime{}) { // FAT keeps no change time
		return unknown
	}
	var ids windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(handle, &ids); err != nil {
		return unknown
	}
	return inodeInfo{fi, time.Unix(0, basic.changed.Nanoseconds()), uint64(ids.FileIndexHigh)<<32 | uint64(ids.FileIndexLow)}
}

// withInodeAt is withInode for a file that is not open.
func withInodeAt(fsys fs.FS, name string, fi fs.FileInfo) fs.FileInfo {
	if !isLocal(fi) {
		return fi
	}
	f, err := fsys.Open(name)
	if err != nil {
		return inodeInfo{FileInfo: fi}
	}
	defer func() { _ = f.Close() }()
	return withInode(f, fi)
}

// downloadFingerprint is fingerprint for a downloaded file.
func downloadFingerprint(fi fs.FileInfo) time.Time { return fingerprint(fi) }

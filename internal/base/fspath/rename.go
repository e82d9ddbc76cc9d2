package fspath

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"
	"time"
)

// Rename renames a file in dir. Windows refuses that while another program, such as a virus scanner or a
// second download, has either file open, so there Rename keeps trying for a few seconds.
func Rename(dir *os.Root, from, to string) error {
	const sharingViolation = syscall.Errno(32)
	for pause := time.Millisecond; ; pause *= 2 {
		err := dir.Rename(from, to)
		inUse := runtime.GOOS == "windows" && (errors.Is(err, fs.ErrPermission) || errors.Is(err, sharingViolation))
		if !inUse || pause > 3*time.Second {
			return err
		}
		time.Sleep(pause)
	}
}

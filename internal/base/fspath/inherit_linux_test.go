package fspath

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// forbidChown makes fchown fail in the calling thread, for good.
func forbidChown() error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FCHOWN, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}

func TestOurOwnFileKeepsItsModeWithoutChown(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "old")
	if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chmod(name, 0o640)); err != nil {
		t.Fatal(err)
	}
	old, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.CreateTemp(dir, "new")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	runtime.LockOSThread() // the thread ends with the test, and so does its filter
	if err := forbidChown(); err != nil {
		t.Skip("this kernel has no filters for system calls:", err)
	}
	Inherit(f, old)
	got, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if got.Mode() != old.Mode() {
		t.Errorf("the mode is %v, want %v", got.Mode(), old.Mode())
	}
}

//go:build !windows

package endpoint

import "syscall"

const errAddressInUse = syscall.EADDRINUSE

package endpoint

import "golang.org/x/sys/windows"

// Windows never returns syscall.EADDRINUSE.
const errAddressInUse = windows.WSAEADDRINUSE

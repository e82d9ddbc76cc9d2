package s3store

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent is how many unsent bytes a socket may hold before the kernel stops accepting more.
// The kernel may exceed it by one segment of 64 KiB.
const maxUnsent = 16 << 10

// limitUnsent keeps most of a body in the process until the network can take it. A process that is
// frozen can't reset its connection, and its kernel would go on sending megabytes from the socket's
// buffer. On a slow link, that could take longer than the next owner waits. With the limit, the
// body stalls, and the store drops it.
func limitUnsent(socket *net.TCPConn) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
	})
}

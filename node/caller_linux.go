package node

import (
	"net"

	"golang.org/x/sys/unix"
)

// callerOf asks the kernel who has opened a connection to a Unix socket.
func callerOf(c net.Conn) caller {
	by := unknownCaller
	if socket, ok := c.(*net.UnixConn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // fails only if the connection is closed
				if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
					by = caller{int(peer.Uid), int(peer.Pid)}
				}
			})
		}
	}
	return by
}

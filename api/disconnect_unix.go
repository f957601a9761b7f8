//go:build unix

package api

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// disconnected reports whether the client has closed or reset the connection. If there is data that
// was not read yet, such as a TLS close notification, it only notices a reset.
func disconnected(c net.Conn) bool {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true
	}
	var n int
	var next [1]byte
	closed := raw.Control(func(fd uintptr) {
		n, _, err = unix.Recvfrom(int(fd), next[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
	})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
		return false
	}
	return closed != nil || err != nil || n == 0
}

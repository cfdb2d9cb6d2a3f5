//go:build linux || darwin

package enclosing

import (
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// disconnected reports whether the other end of a Unix socket is closed, even if bytes are left to read.
func disconnected(conn net.Conn) (closed bool) {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // it fails only after this end has finished with the connection
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		for {
			if _, err := unix.Poll(polled, 0); !errors.Is(err, unix.EINTR) {
				break
			}
		}
		closed = polled[0].Revents&unix.POLLHUP != 0
	})
	return closed
}

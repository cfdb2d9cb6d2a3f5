package enclosing

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// abstractSockets says that a Unix socket can have a name without a file.
const abstractSockets = true

// PeerOf returns the peer's process ID, or 0, and whether it runs as our user or as root.
func PeerOf(conn net.Conn) (pid int, trusted bool) {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, false
	}
	var cred *unix.Ucred
	controlErr := raw.Control(func(fd uintptr) {
		cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if controlErr != nil || err != nil {
		return 0, false
	}
	return int(cred.Pid), cred.Uid == uint32(os.Geteuid()) || cred.Uid == 0
}

package enclosing

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

const abstractSockets = false

// PeerOf returns the peer's process ID, or 0, and whether it runs as our user or as root.
func PeerOf(conn net.Conn) (pid int, trusted bool) {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, false
	}
	var cred *unix.Xucred
	controlErr := raw.Control(func(fd uintptr) {
		pid, _ = unix.GetsockoptInt(int(fd), unix.SOL_LOCAL, unix.LOCAL_PEERPID)
		cred, err = unix.GetsockoptXucred(int(fd), unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	})
	if controlErr != nil || err != nil {
		return 0, false
	}
	return pid, cred.Uid == uint32(os.Geteuid()) || cred.Uid == 0
}

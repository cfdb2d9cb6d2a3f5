package main

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

const abstractSockets = false

// sameUserOrRoot reports whether the peer runs as our user or as root.
func sameUserOrRoot(conn net.Conn) bool {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return false
	}
	var cred *unix.Xucred
	controlErr := raw.Control(func(fd uintptr) {
		cred, err = unix.GetsockoptXucred(int(fd), unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	})
	if controlErr != nil || err != nil {
		return false
	}
	return cred.Uid == uint32(os.Geteuid()) || cred.Uid == 0
}

// blockTTOU does nothing, because Go offers no signal mask here. If a write stops dlm under
// `stty tostop`, the watchdog still terminates the command in time.
func blockTTOU() {}

//go:build !linux && !darwin

package enclosing

import "net"

const abstractSockets = false

func PeerOf(net.Conn) (pid int, trusted bool) { return 0, false }

// disconnected is never asked here, because PeerOf trusts no connection.
func disconnected(net.Conn) bool { return false }

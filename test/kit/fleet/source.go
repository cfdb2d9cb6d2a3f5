package fleet

import (
	"errors"
	"math/rand/v2"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"dlm/client"
)

// fromRandomHost connects from one of many loopback addresses. A closed connection keeps its port for
// a minute, so a fleet that reconnects from a single address exhausts even the range of widenPortRange.
func fromRandomHost() client.Network {
	source := net.IPv4(127, 0, 1, byte(1+rand.IntN(254)))
	return struct {
		*net.Resolver
		*net.Dialer
	}{net.DefaultResolver, &net.Dialer{LocalAddr: &net.TCPAddr{IP: source}, Control: choosePortOnConnect}}
}

// choosePortOnConnect keeps bind from reserving a port for all destinations.
func choosePortOnConnect(_, _ string, socket syscall.RawConn) error {
	var optionErr error
	err := socket.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	})
	return errors.Join(err, optionErr)
}

// Package ports gives tests loopback addresses that stay theirs until the process exits.
//
// The kernel hands a free port to the next program that listens on port 0 or opens a connection.
// A server that starts late or restarts would then find its port taken, and the clients of a
// stopped server would reach another test's.
package ports

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"
)

// Reserve returns an address that refuses connections while no server listens on it. The server
// can be any process that sets SO_REUSEADDR, as Go, Java, Node and nginx do.
func Reserve() (*net.TCPAddr, error) {
	port, err := reserve()
	if err != nil {
		return nil, fmt.Errorf("cannot reserve a port: %w", err)
	}
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}, nil
}

// Listen listens on a new address, which remains reserved after Close.
func Listen() (net.Listener, error) {
	address, err := Reserve()
	if err != nil {
		return nil, err
	}
	return net.Listen("tcp", address.String())
}

// ListenAgain listens on a reserved address whose listener this process has closed. It waits for
// the old socket to go: a child that a parallel test has just forked keeps it until its exec.
func ListenAgain(address string) (l net.Listener, err error) {
	for range 6000 {
		if l, err = net.Listen("tcp", address); !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	return l, err
}

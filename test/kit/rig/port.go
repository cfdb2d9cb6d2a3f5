package rig

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// Listen listens on a port of the loopback to which one can come back: it is not one of those that the kernel gives to whoever asks for any.
// Between Close and the next use, which may be a build later, another process would get it.
func Listen() (l net.Listener, err error) {
	for range 100 {
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 15_000+rand.IntN(15_000))); err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("100 ports from 15000 to 29999 cannot be listened on: %w", err)
}

// FreeAddresses returns n different addresses from [Listen], on which nothing listens any more.
func FreeAddresses(n int) (addresses []string, err error) {
	for range n {
		l, err := Listen()
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

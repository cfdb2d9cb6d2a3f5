package rig

import (
	"net"

	"dlm/test/kit/ports"
)

// Listen is [ports.Listen].
func Listen() (net.Listener, error) { return ports.Listen() }

// FreeAddresses returns n addresses from [ports.Reserve].
func FreeAddresses(n int) (addresses []string, err error) {
	for range n {
		address, err := ports.Reserve()
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, address.String())
	}
	return addresses, nil
}

package fleet

import (
	"fmt"
	"os"
)

const (
	// startingAtOnce is how many clients of the fleet are between their dial and their lock.
	startingAtOnce = 64
	// maxShare makes machines with a high limit on open files use the same number of generators.
	maxShare = 4000
	// filesPerClient allows for a connection to each member, and two more during a failover.
	filesPerClient = 5
	spareFiles     = 500

	firstPort, lastPort = 1024, 65535
)

// share is the part of a fleet that one generator runs.
type share struct{ Offset, Clients, AtOnce int }

// divide spreads the clients evenly over generators, if every process may open so many files.
func divide(s Settings, files int) ([]share, error) {
	connections := s.Clients + s.Newcomers + s.Crowd // to one member
	if ports := lastPort - firstPort; connections > ports {
		return nil, fmt.Errorf("%d clients need a port each, and there are %d: use fewer", connections, ports)
	}
	// The newcomers all run in the measuring process.
	if need := max(connections, s.Newcomers*7/2, filesPerClient) + spareFiles; files < need {
		return nil, fmt.Errorf("this needs %d file descriptors, and the limit is %d: raise it with ulimit -n, or use fewer clients", need, files)
	}
	most := min(maxShare, (files-spareFiles)/filesPerClient)
	n := (s.Clients + most - 1) / most
	shares := make([]share, n)
	for i := range shares {
		portion := func(total int) int { return total*(i+1)/n - total*i/n }
		shares[i] = share{Offset: s.Clients * i / n, Clients: portion(s.Clients), AtOnce: portion(startingAtOnce)}
	}
	return shares, nil
}

// widenPortRange affects only this network namespace. Linux tries every second port first, so once
// half of the range is connected to one member, each connect searches all of that half in vain. With
// the default range, that begins at 14,116 clients.
func widenPortRange() error {
	return os.WriteFile("/proc/sys/net/ipv4/ip_local_port_range", fmt.Appendln(nil, firstPort, lastPort), 0o644)
}

package spec

import (
	"time"

	"dlm/netsim"
)

// Geography is how far apart the machines of a cluster are. It holds during the faults and for a
// phase after them. The zero value is one data center.
type Geography struct {
	// RoundTrip is the round-trip time between any two servers.
	RoundTrip time.Duration `json:",omitempty"`
	// Remote is added to all round trips of the server Outpost.
	Remote  time.Duration `json:",omitempty"`
	Outpost int           `json:",omitempty"`
	// ClientRoundTrip is the round-trip time between a client and a server.
	ClientRoundTrip time.Duration `json:",omitempty"`
	// Bandwidth and ClientBandwidth limit each direction of each link, in bytes per second. 0 = no
	// limit.
	Bandwidth, ClientBandwidth int `json:",omitempty"`
}

// Between returns the path between two servers.
func (g Geography) Between(a, b int) netsim.Path {
	return netsim.Path{RoundTrip: g.RoundTrip + g.remote(a) + g.remote(b), BytesPerSecond: g.Bandwidth}
}

// ToClients returns the path between a server and any client.
func (g Geography) ToClients(server int) netsim.Path {
	return netsim.Path{RoundTrip: g.ClientRoundTrip + g.remote(server), BytesPerSecond: g.ClientBandwidth}
}

// Longest returns the longest round trip between two servers.
func (g Geography) Longest() time.Duration { return g.RoundTrip + g.Remote }

func (g Geography) remote(server int) time.Duration {
	if server == g.Outpost {
		return g.Remote
	}
	return 0
}

// ThinLink is the least bandwidth. An append of LargeAppend bytes occupies it as long as one of
// 1 MiB occupies 10 Mbit/s, and is much cheaper to simulate.
const (
	ThinLink    = 60_000
	LargeAppend = 50_000
)

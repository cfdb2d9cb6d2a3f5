package plan

import (
	"fmt"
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

func (g Geography) check() error {
	if err := within("RoundTrip", g.RoundTrip, 0, time.Second); err != nil {
		return err
	}
	if err := within("Remote", g.Remote, 0, time.Second); err != nil {
		return err
	}
	if err := within("ClientRoundTrip", g.ClientRoundTrip, 0, time.Second); err != nil {
		return err
	}
	for _, b := range []int{g.Bandwidth, g.ClientBandwidth} {
		if b != 0 && b < ThinLink {
			return fmt.Errorf("a bandwidth is %d; it must be 0 or at least %d", b, ThinLink)
		}
	}
	return nil
}

// ThinLink is the least bandwidth. An append of LargeAppend bytes occupies it as long as one of
// 1 MiB occupies 10 Mbit/s, and is much cheaper to simulate.
const (
	ThinLink    = 60_000
	LargeAppend = 50_000
)

// drawGeography spreads a cluster over data centers.
func drawGeography(r Chooser, p *Plan) {
	c := &p.Config
	g := &c.Geography
	g.RoundTrip = netsim.Pick[time.Duration](r, 2, 10, 30, 80, 150, 300) * time.Millisecond
	if g.RoundTrip < 150*time.Millisecond && r.Chance(300_000) {
		g.Remote, g.Outpost = r.Between(20*time.Millisecond, 150*time.Millisecond), r.IntN(c.Servers)
	}
	g.ClientRoundTrip = netsim.Pick(r, 0, 0, g.RoundTrip, 150*time.Millisecond)
	g.Bandwidth = netsim.Pick(r, 0, 0, 1_250_000, ThinLink)
	g.ClientBandwidth = netsim.Pick(r, 0, 0, 1_250_000)
	// Elections are judged only once the last straggler has arrived.
	c.Peers.LateMax, c.Peers.SlowMax = min(c.Peers.LateMax, time.Second), min(c.Peers.SlowMax, time.Second)
	if g.Bandwidth == ThinLink {
		saturate(r, p)
	}
}

// saturate has several writers send large appends at once, shortly after the faults have ended.
// Nothing else in the plan needs much bandwidth.
func saturate(r Chooser, p *Plan) {
	c := &p.Config
	c.MaxFileBytes, c.Limits.AppendBytes, c.Limits.FileBytes = 0, 0, 0
	for _, a := range p.Actors {
		for i := range a.Ops {
			a.Ops[i].Bytes = min(a.Ops[i].Bytes, 200)
		}
	}
	start := c.Faulty + r.Between(3*time.Second, 5*time.Second)
	for i := range 1 + r.IntN(5) {
		name := fmt.Sprint("bulk-", i)
		p.Actors = append(p.Actors, Actor{Client: i % c.Clients, Start: start, TTL: 10 * time.Second, Ops: []Op{
			{Kind: OpLock, Lock: name, File: name, Wait: -1, Steps: 1, Bytes: LargeAppend},
		}})
	}
}

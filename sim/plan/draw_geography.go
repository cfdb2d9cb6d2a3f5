package plan

import (
	"fmt"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// drawGeography spreads a cluster over data centers.
func drawGeography(r spec.Chooser, p *Plan) {
	c := &p.Config
	g := &c.Geography
	g.RoundTrip = netsim.Pick[time.Duration](r, 2, 10, 30, 80, 150, 300) * time.Millisecond
	if g.RoundTrip < 150*time.Millisecond && r.Chance(300_000) {
		g.Remote, g.Outpost = r.Between(20*time.Millisecond, 150*time.Millisecond), r.IntN(c.Servers)
	}
	g.ClientRoundTrip = netsim.Pick(r, 0, 0, g.RoundTrip, 150*time.Millisecond)
	g.Bandwidth = netsim.Pick(r, 0, 0, 1_250_000, spec.ThinLink)
	g.ClientBandwidth = netsim.Pick(r, 0, 0, 1_250_000)
	// Elections are checked only after the last delayed message has arrived.
	c.Peers.LateMax, c.Peers.SlowMax = min(c.Peers.LateMax, time.Second), min(c.Peers.SlowMax, time.Second)
	if g.Bandwidth == spec.ThinLink {
		saturate(r, p)
	}
}

// saturate has several writers send large appends at once, shortly after the faults have ended.
// Nothing else in the plan needs much bandwidth.
func saturate(r spec.Chooser, p *Plan) {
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
		p.Actors = append(p.Actors, spec.Actor{Client: i % c.Clients, Start: start, TTL: 10 * time.Second, Ops: []spec.Op{
			{Kind: spec.OpLock, Lock: name, File: name, Wait: -1, Steps: 1, Bytes: spec.LargeAppend},
		}})
	}
}

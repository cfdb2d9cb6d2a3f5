package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawProgress adds gray failures, which let heartbeats through, to some cluster plans. A few plans
// are replaced with one that has no other faults (Config.Impaired).
func drawProgress(r spec.Chooser, p *Plan) {
	switch c := &p.Config; {
	case !c.Grows && r.Chance(120_000):
		impairOnly(r, p)
	case r.Chance(150_000):
		at := r.Between(0, c.Faulty)
		impair(r, p, at, c.Faulty-at, 100+r.IntN(1400))
	}
}

// impairOnly replaces a plan with a healthy cluster of random latency and load, and impairs it once
// or twice.
func impairOnly(r spec.Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	c := &p.Config
	c.Impaired, c.SnapshotBytes = true, 1<<20
	c.Geography.RoundTrip = netsim.Pick[time.Duration](r, 0, 0, 30, 150) * time.Millisecond

	const largest = 1400
	at := 4 * time.Second
	r.Times(1, 2, func(r spec.Chooser) {
		length := r.Between(12*time.Second, 16*time.Second)
		impair(r, p, at, length, largest)
		at += length + r.Between(time.Second, 8*time.Second)
	})
	c.Faulty = at

	think := netsim.Pick(r, 200*time.Millisecond, 1500*time.Millisecond, 1500*time.Millisecond)
	for client := range c.Clients {
		a := spec.Actor{Client: client, TTL: 20 * time.Second}
		for planned := time.Duration(0); planned < c.Faulty; planned += think {
			op := spec.Op{Kind: spec.OpLock, Lock: "lock-" + strconv.Itoa(client), Think: think, Wait: -1}
			if client == 0 {
				op.File, op.Steps, op.Bytes = "file-0", 1, 2*largest
			}
			a.Ops = append(a.Ops, op)
		}
		p.Actors = append(p.Actors, a)
	}
}

// impair adds gray failures that begin and end together.
func impair(r spec.Chooser, p *Plan, at, length time.Duration, largest int) {
	servers := p.Config.Servers
	draw := func(kind spec.FaultKind, member int) spec.Fault {
		f := spec.Fault{At: at, For: length, Kind: kind, Member: member, Client: -1}
		if kind != fault.Hung {
			f.Toward = netsim.Pick(r, spec.TowardServer, spec.TowardServer, spec.TowardClient, spec.TowardBoth)
			f.Others = netsim.Pick(r, 0, 1<<r.IntN(servers), r.IntN(1<<servers))
		}
		if kind == fault.PeersLarge {
			f.Bytes = largest
		}
		f.Control = kind == fault.PeersLane && r.Chance(250_000)
		return f
	}
	kind := netsim.Pick(r, fault.PeersLarge, fault.PeersLane, fault.Hung)
	if r.Chance(330_000) { // on all members, so that no other leader would help
		for member := range servers {
			f := draw(kind, member)
			f.Others, f.Control = 0, false
			p.Faults = append(p.Faults, f)
		}
		return
	}
	p.Faults = append(p.Faults, draw(kind, netsim.Pick(r, spec.TheLeader, spec.TheLeader, r.IntN(servers))))
	r.Times(0, servers/2, func(r spec.Chooser) {
		kind := netsim.Pick(r, fault.PeersCut, fault.PeersCut, fault.PeersLarge, fault.PeersLane, fault.Hung)
		p.Faults = append(p.Faults, draw(kind, drawMember(r, servers)))
	})
}

// hangSingleServer replaces a plan with a healthy single server whose disk hangs once. Its clients
// pause for so long that the hang may meet an entry, a sync marker, or no write at all.
func hangSingleServer(r spec.Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	at, length := r.Between(time.Second, 8*time.Second), r.Between(3*time.Second, 14*time.Second)
	p.Config.Faulty = at + length + time.Second
	p.Faults = []spec.Fault{{At: at, For: length, Kind: fault.Hung, Client: -1}}
	for client := range p.Config.Clients {
		a := spec.Actor{Client: client, TTL: time.Minute}
		r.Times(3, 6, func(r spec.Chooser) {
			think := r.Between(time.Second, 6*time.Second)
			a.Ops = append(a.Ops, spec.Op{Kind: spec.OpLock, Lock: "lock-0", Think: think, Wait: -1})
		})
		p.Actors = append(p.Actors, a)
	}
}

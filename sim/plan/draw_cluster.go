package plan

import (
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// Each of these seeds starts a range of a billion seeds with one kind of cluster. All other seeds
// simulate a single server.
const (
	ThreeServers  = 3_000_000_000
	GrowingGroups = 4_000_000_000 // starts with one server, and changes membership
	FiveServers   = 5_000_000_000
	StoppedInTurn = 6_000_000_000 // three servers, with repeated graceful shutdowns
	SmallDisks    = 7_000_000_000 // three servers, whose disks have unequal, permanent limits
	ShortLogs     = 8_000_000_000 // the other kinds in turn, with short segments and early snapshots
	NamedSlots    = 9_000_000_000 // one server, three, or a growing cluster, with named pools
	seedsPerRange = 1_000_000_000
)

// rangeOf returns the first seed of a seed's range.
func rangeOf(seed uint64) uint64 { return seed - seed%seedsPerRange }

// kindOf returns the range whose kind of cluster a seed has.
func kindOf(seed uint64) uint64 {
	if rangeOf(seed) == NamedSlots {
		kinds := [...]uint64{0, 0, ThreeServers, 0, 0, GrowingGroups, 0}
		return kinds[seed%uint64(len(kinds))]
	}
	if rangeOf(seed) != ShortLogs {
		return rangeOf(seed)
	}
	kinds := [...]uint64{0, ThreeServers, SmallDisks, 0, GrowingGroups, StoppedInTurn, 0, FiveServers, SmallDisks}
	return kinds[seed%uint64(len(kinds))]
}

// serversOf returns the size of a seed's cluster, or 0 for a single server.
func serversOf(seed uint64) int {
	switch kindOf(seed) {
	case ThreeServers, StoppedInTurn, SmallDisks:
		return 3
	case GrowingGroups:
		return [...]int{3, 3, 3, 5}[seed%4]
	case FiveServers:
		return 5
	}
	return 0
}

// FamilyOf names the range that a seed is in.
func FamilyOf(seed uint64) string {
	switch rangeOf(seed) {
	case ThreeServers:
		return "three"
	case GrowingGroups:
		return "growing"
	case FiveServers:
		return "five"
	case StoppedInTurn:
		return "shutdowns"
	case SmallDisks:
		return "small-disks"
	case ShortLogs:
		return "short-logs"
	case NamedSlots:
		return "named-slots"
	}
	return "single"
}

// GroupOf reports whether a seed simulates several servers, and whether their membership changes.
func GroupOf(seed uint64) (several, changing bool) {
	return serversOf(seed) > 1, kindOf(seed) == GrowingGroups
}

// drawCluster turns a plan for one server into a plan for a cluster. It spreads the faults over the
// members, and adds faults on the links between them.
func drawCluster(r spec.Chooser, p *Plan, servers int) {
	c := &p.Config
	c.Servers = servers
	c.Addresses = netsim.Pick(r, 0, 0, 1, 2)
	c.Peers = drawPeers(r)
	for i := range p.Faults {
		p.Faults[i].Member = drawMember(r, servers)
	}
	for _, kind := range []spec.FaultKind{fault.PeersCut, fault.PeersClog} {
		if !r.Chance(500_000) {
			continue
		}
		r.Times(1, 6, func(r spec.Chooser) {
			p.Faults = append(p.Faults, spec.Fault{
				At: r.Between(0, c.Faulty), Kind: kind, Member: drawMember(r, servers), Others: r.IntN(1 << servers),
				For: r.Tail(10*time.Millisecond, 6*time.Second), Toward: fault.DrawDirection(r),
			})
		})
	}
	if r.Chance(250_000) {
		killLeaders(r, p)
	}
	if r.Chance(200_000) {
		flapMember(r, p)
	}
	if r.Chance(250_000) {
		killInCalm(r, p)
	}
	if r.Chance(200_000) {
		deposeLeaders(r, p)
	}
}

func drawMember(r spec.Chooser, servers int) int {
	if r.Chance(400_000) {
		return spec.TheLeader
	}
	return r.IntN(servers)
}

// drawPeers draws the network between servers. They share a data center, so it is more reliable than
// the clients' network.
func drawPeers(r spec.Chooser) netsim.Faults {
	some := func(most int) int {
		if r.Chance(500_000) {
			return 0
		}
		return r.IntN(most)
	}
	return netsim.Faults{
		DelayMin: 20 * time.Microsecond, DelayMax: r.Between(100*time.Microsecond, 5*time.Millisecond),
		InOrder: r.Chance(600_000), DropPPM: some(60_000), DupPPM: some(60_000), LatePPM: some(30_000),
		SlowPPM: some(30_000), ResetPPM: some(10_000), DialFailPPM: some(100_000),
		LateMax: r.Between(time.Second, 10*time.Second),
		SlowMax: r.Between(20*time.Millisecond, 2*time.Second),
	}
}

// killLeaders repeatedly crashes the current leader.
func killLeaders(r spec.Chooser, p *Plan) {
	at := r.Between(time.Second, 4*time.Second)
	r.Times(2, 8, func(r spec.Chooser) {
		f := spec.Fault{At: at, Kind: fault.ServerCrash, Member: spec.TheLeader, Operations: r.IntN(8)}
		fault.DrawCrash(r, &p.Config, &f)
		p.Faults = append(p.Faults, f)
		at += r.Between(300*time.Millisecond, 3*time.Second)
	})
}

// deposeLeaders repeatedly partitions the leader from its peers but not from its clients, while many
// clients read and acquire one lock. For a moment two servers act as leader, and the deposed one must
// not serve stale reads.
func deposeLeaders(r spec.Chooser, p *Plan) {
	c := &p.Config
	c.Clients, c.Addresses = max(c.Clients, 4), 0
	c.Net.DropPPM, c.Net.SlowPPM, c.Net.ResetPPM, c.Net.DialFailPPM = 0, 0, 0, 0
	c.Peers.DropPPM, c.Peers.SlowPPM = 0, 0
	for at := r.Between(time.Second, 2*time.Second); at < c.Faulty; at += r.Between(3*time.Second, 5*time.Second) {
		p.Faults = append(p.Faults, spec.Fault{
			At: at, Kind: fault.PeersCut, Member: spec.TheLeader, For: r.Between(time.Second, 3*time.Second),
			Toward: spec.TowardBoth,
		})
		if r.Chance(300_000) { // between a read and its answer
			p.Faults = append(p.Faults, spec.Fault{
				At: at - 500*time.Millisecond, Kind: fault.ServerStall, Member: spec.TheLeader, Mid: true,
				For: r.Between(time.Second, 2*time.Second),
			})
		}
	}
	for client := range c.Clients {
		a := spec.Actor{Client: client, TTL: r.Between(4*time.Second, 8*time.Second)}
		r.Times(100, 200, func(r spec.Chooser) {
			op := spec.Op{
				Kind: spec.OpRead, Lock: "lock-0", File: "file-0",
				Think: r.Between(time.Millisecond, 100*time.Millisecond), Which: r.Uint64() >> 1,
				Deadline: time.Second,
			}
			if client%2 == 0 {
				op = spec.Op{
					Kind: spec.OpLock, Lock: "lock-0", File: "file-0", Think: op.Think, Wait: -1,
					Deadline: 2 * time.Second, Steps: 1, Bytes: 10,
				}
			}
			a.Ops = append(a.Ops, op)
		})
		p.Actors = append(p.Actors, a)
	}
}

// minCalmKills leaves enough time between two crashes for an election, and for all clients to renew.
const minCalmKills = 4 * time.Second

// killInCalm crashes leaders after all other faults have healed. Sessions whose TTL outlasts an
// election must survive.
func killInCalm(r spec.Chooser, p *Plan) {
	p.Config.CalmKills, p.Config.CalmResets = r.Between(minCalmKills, 2*minCalmKills), 0
	for i := range p.Actors {
		p.Actors[i].TTL = r.Between(6*time.Second, 10*time.Second)
	}
}

// flapMember repeatedly partitions one server from its peers and reconnects it.
func flapMember(r spec.Chooser, p *Plan) {
	at, member := r.Between(time.Second, 4*time.Second), r.IntN(p.Config.Servers)
	r.Times(5, 20, func(r spec.Chooser) {
		away := r.Between(50*time.Millisecond, 2*time.Second)
		p.Faults = append(p.Faults, spec.Fault{At: at, Kind: fault.PeersCut, Member: member, For: away, Toward: spec.TowardBoth})
		at += away + r.Between(0, 500*time.Millisecond)
	})
}

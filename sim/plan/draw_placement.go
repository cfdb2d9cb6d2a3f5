package plan

import (
	"slices"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawPlacement gives some cluster plans a real or apparent reason to move leadership or a vote. Half
// of them have no other server faults, because only then is the correct placement certain.
func drawPlacement(r spec.Chooser, p *Plan) {
	if !r.Chance(240_000) {
		return
	}
	c := &p.Config
	from := r.Between(time.Second, 4*time.Second)
	if c.Grows {
		from += 3 * time.Second // the others join first
	}
	if r.Chance(500_000) {
		removeServerFaults(r, p, from)
	}
	scenarios := []func(spec.Chooser, *Plan, time.Duration){degradeOne, degradeAll, degradeLeaders, fillOne}
	if c.Grows {
		scenarios = append(scenarios, loseVoter, loseVoter, loseVoter, removeLeaders)
	}
	netsim.Pick(r, scenarios...)(r, p, from)
}

// removeServerFaults removes all faults of servers and their links, and adds an actor that keeps
// acquiring a lock from the given time on.
func removeServerFaults(r spec.Chooser, p *Plan, from time.Duration) {
	c := &p.Config
	c.Faulty, c.DiskSlow, c.ClocksBeyondRho, c.BrokenPulls = from+r.Between(20*time.Second, 25*time.Second), 0, false, 0
	c.Peers = netsim.Faults{DelayMin: c.Peers.DelayMin, DelayMax: c.Peers.DelayMax, InOrder: true}
	c.SnapshotBytes = 64 << 10 // or a slow follower would keep restarting from snapshots
	p.Faults = slices.DeleteFunc(p.Faults, func(f spec.Fault) bool {
		return !fault.AffectsOnlyClients(f.Kind) && f.Kind != fault.Join
	})
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Kind == fault.Join {
			f.At = min(f.At, time.Second)
		}
	}
	a := spec.Actor{Client: r.IntN(c.Clients), Start: from}
	r.Times(80, 100, func(r spec.Chooser) {
		a.Ops = append(a.Ops, spec.Op{
			Kind: spec.OpLock, Lock: "lock-1", File: "file-1", Think: r.Between(0, 400*time.Millisecond),
			Deadline: 5 * time.Second,
		})
	})
	p.Actors = append(p.Actors, a)
}

func drawLatency(r spec.Chooser) time.Duration {
	return r.Between(60*time.Millisecond, netsim.Pick(r, 300*time.Millisecond, 1200*time.Millisecond))
}

// degradeOne slows one disk, usually the leader's, until the world heals.
func degradeOne(r spec.Chooser, p *Plan, from time.Duration) {
	member := netsim.Pick(r, spec.TheLeader, spec.TheLeader, r.IntN(p.Config.Servers))
	p.Faults = append(p.Faults, spec.Fault{
		At: from, Kind: fault.Degraded, Member: member, For: p.Config.Faulty, Latency: drawLatency(r),
	})
}

// degradeAll slows all disks about equally, as when their shared storage is overloaded.
func degradeAll(r spec.Chooser, p *Plan, from time.Duration) {
	latency := max(drawLatency(r), drawLatency(r))
	if p.Config.Geography.Bandwidth != spec.ThinLink {
		p.Config.CalmLatency = latency
	}
	for member := range p.Config.Servers {
		p.Faults = append(p.Faults, spec.Fault{
			At: from, Kind: fault.Degraded, Member: member, For: p.Config.Faulty,
			Latency: r.Between(latency*4/5, latency),
		})
	}
}

// degradeLeaders repeatedly slows the current leader's disk, as when the leader's load is the cause.
func degradeLeaders(r spec.Chooser, p *Plan, from time.Duration) {
	latency, every := r.Between(60*time.Millisecond, 250*time.Millisecond), r.Between(6*time.Second, 8*time.Second)
	for at := from; at < p.Config.Faulty; at += every {
		p.Faults = append(p.Faults, spec.Fault{At: at, Kind: fault.Degraded, Member: spec.TheLeader, For: every, Latency: latency})
	}
}

// fillOne has another program fill a disk until the world heals, while no client appends.
func fillOne(r spec.Chooser, p *Plan, from time.Duration) {
	c := &p.Config
	for _, a := range p.Actors {
		for i := range a.Ops {
			a.Ops[i].Steps = 0
		}
	}
	if r.Chance(500_000) { // the log has enough space, so no write fails
		c.SegmentBytes, c.ReserveBytes, c.SnapshotBytes, c.CompareEvery = 1<<20, 2<<20, 1<<20, time.Hour
		p.Faults = slices.DeleteFunc(p.Faults, func(f spec.Fault) bool { return f.Kind == fault.Flip || f.Kind == fault.Full })
	}
	p.Faults = append(p.Faults, spec.Fault{
		At: from, Kind: fault.Full, Member: netsim.Pick(r, spec.TheLeader, r.IntN(c.Servers)), For: c.Faulty,
		Free: r.IntN(4 << 10), Which: 1,
	})
}

// loseVoter adds a spare server, and takes a voter down for a long time or only for a restart.
func loseVoter(r spec.Chooser, p *Plan, from time.Duration) {
	c := &p.Config
	p.Faults = append(p.Faults, spec.Fault{
		At: r.Between(2*time.Second, from+5*time.Second), Kind: fault.Join, Member: c.Servers,
	})
	down := netsim.Pick(r, 4*time.Second, 28*time.Second, 28*time.Second, 28*time.Second)
	p.Faults = append(p.Faults, spec.Fault{
		At: from, Kind: fault.ServerCrash, Member: drawMember(r, c.Servers), Power: r.Chance(500_000),
		Down: down,
	})
	c.Servers++
	c.Faulty = max(c.Faulty, from+down)
}

// removeLeaders repeatedly removes the current leader, until one server is left.
func removeLeaders(r spec.Chooser, p *Plan, from time.Duration) {
	c := &p.Config
	c.Faulty = max(c.Faulty, from+time.Duration(c.Servers)*3*time.Second)
	for range c.Servers - 1 {
		p.Faults = append(p.Faults, spec.Fault{At: from, Kind: fault.Remove, Member: spec.TheLeader, For: c.Faulty - from})
		from += r.Between(time.Second, 3*time.Second)
	}
}

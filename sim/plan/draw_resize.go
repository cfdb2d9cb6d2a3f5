package plan

import (
	"slices"
	"time"
)

// drawResize adds transitions between one server and several to some plans with membership changes.
func drawResize(r Chooser, p *Plan) {
	switch r.IntN(8) {
	case 1:
		growLate(r, p)
	case 2:
		shrinkToOne(r, p)
	}
}

// growLate lets the first server work alone for a long time before the others join. Snapshots and
// comparisons are as rare as in production, so the joiners cannot count on one that happens anyway.
func growLate(r Chooser, p *Plan) {
	c := &p.Config
	c.SnapshotBytes, c.CompareEvery = 64<<20, time.Hour
	// A flipped bit would go unnoticed until the next comparison, and only a snapshot frees a full disk.
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind == FaultFlip || f.Kind == FaultFull })
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Kind == FaultJoin {
			f.At = r.Between(c.Faulty/2, c.Faulty)
		}
	}
}

// shrinkToOne removes every server but the first at the same moment, while clients keep reading.
func shrinkToOne(r Chooser, p *Plan) {
	c := &p.Config
	c.Faulty = max(c.Faulty, 10*time.Second)
	at := r.Between(c.Faulty/2, c.Faulty-2*time.Second)
	for member := 1; member < c.Servers; member++ {
		p.Faults = append(p.Faults, Fault{
			At: at, Kind: FaultRemove, Member: member, For: r.Between(time.Second, 3*time.Second),
		})
	}
	for client := range c.Clients {
		a := Actor{Client: client, Start: at - 100*time.Millisecond}
		r.Times(100, 200, func(r Chooser) {
			a.Ops = append(a.Ops, Op{
				Kind: OpRead, Lock: "lock-0", File: "file-0", Which: r.Uint64() >> 1,
				Think: r.Between(0, 5*time.Millisecond), Deadline: time.Second,
			})
		})
		p.Actors = append(p.Actors, a)
	}
}

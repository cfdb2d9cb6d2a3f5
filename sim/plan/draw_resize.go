package plan

import (
	"slices"
	"time"

	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// drawResize adds transitions between one server and several to some plans with membership changes.
func drawResize(r spec.Chooser, p *Plan) {
	switch r.IntN(8) {
	case 1:
		growLate(r, p)
	case 2:
		shrinkToOne(r, p)
	}
}

// growLate lets the first server work alone for a long time before the others join. Snapshots and
// comparisons are as rare as in production, so the joiners cannot count on one that happens anyway.
func growLate(r spec.Chooser, p *Plan) {
	c := &p.Config
	c.SnapshotBytes, c.CompareEvery = 64<<20, time.Hour
	// A flipped bit would go unnoticed until the next comparison, and only a snapshot frees a full disk.
	p.Faults = slices.DeleteFunc(p.Faults, func(f spec.Fault) bool { return f.Kind == fault.Flip || f.Kind == fault.Full })
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Kind == fault.Join {
			f.At = r.Between(c.Faulty/2, c.Faulty)
		}
	}
}

// shrinkToOne removes every server but the first at the same moment, while clients keep reading.
func shrinkToOne(r spec.Chooser, p *Plan) {
	c := &p.Config
	c.Faulty = max(c.Faulty, 10*time.Second)
	at := r.Between(c.Faulty/2, c.Faulty-2*time.Second)
	for member := 1; member < c.Servers; member++ {
		p.Faults = append(p.Faults, spec.Fault{
			At: at, Kind: fault.Remove, Member: member, For: r.Between(time.Second, 3*time.Second),
		})
	}
	for client := range c.Clients {
		a := spec.Actor{Client: client, Start: at - 100*time.Millisecond}
		r.Times(100, 200, func(r spec.Chooser) {
			a.Ops = append(a.Ops, spec.Op{
				Kind: spec.OpRead, Lock: "lock-0", File: "file-0", Which: r.Uint64() >> 1,
				Think: r.Between(0, 5*time.Millisecond), Deadline: time.Second,
			})
		})
		p.Actors = append(p.Actors, a)
	}
}

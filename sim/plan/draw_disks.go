package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// HasSmallDisks reports whether a seed has the disks of the range SmallDisks.
func HasSmallDisks(seed uint64) bool { return kindOf(seed) == SmallDisks }

// drawSmallDisks replaces a plan with one in which files are written, rotated and deleted on disks of
// different sizes. Members crash, also while they remove files, and fall behind.
func drawSmallDisks(r spec.Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	c := &p.Config
	c.Faulty, c.OpenFiles = r.Between(10*time.Second, 25*time.Second), 1+r.IntN(2)
	c.SegmentBytes, c.ReserveBytes = 256<<10, netsim.Pick[uint64](r, 256<<10, 512<<10)
	c.SnapshotBytes = netsim.Pick[uint64](r, 64<<10, 256<<10, 2<<20)
	c.EntryBytes = 8 << 10
	empty := c.DiskFor(0, 0)
	for range c.Members() {
		c.Disks = append(c.Disks, spec.DiskSize{
			Bytes:  empty.Bytes + netsim.Pick[int64](r, 0, 0, 512<<10, 4<<20, 4<<20),
			Inodes: netsim.Pick(r, 0, 0, 0, empty.Inodes),
		})
	}
	for i := range 3 {
		p.Actors = append(p.Actors, drawFileWriter(r, c, i))
	}
	p.Actors = append(p.Actors, drawFileReader(r, c))
	r.Times(2, 10, func(r spec.Chooser) { p.Faults = append(p.Faults, drawDiskPlanFault(r, c)) })
}

// drawFileWriter draws an actor that fills some files and then deletes them, again and again.
func drawFileWriter(r spec.Chooser, c *spec.Config, number int) spec.Actor {
	a := spec.Actor{Client: number % c.Clients, TTL: 5 * time.Second}
	files, steps, bytes := 2, 16, 32<<10
	if r.Chance(250_000) {
		files, steps, bytes = 12, 1, 100
	}
	op := func(file int) spec.Op {
		return spec.Op{
			Kind: spec.OpLock, Lock: "lock-" + strconv.Itoa(number), File: "file-" + strconv.Itoa(number+3*file),
			Wait: -1, Deadline: time.Second, Steps: 1,
		}
	}
	r.Times(2, 4, func(r spec.Chooser) {
		for file := range files {
			fill := op(file)
			fill.Steps, fill.Bytes = 1+r.IntN(steps), bytes/2+r.IntN(bytes/2)
			a.Ops = append(a.Ops, fill)
		}
		for file := range files {
			remove := op(file)
			remove.Delete, remove.Think = true, r.Between(0, c.Faulty/time.Duration(2*files))
			a.Ops = append(a.Ops, remove)
		}
	})
	return a
}

func drawFileReader(r spec.Chooser, c *spec.Config) spec.Actor {
	var a spec.Actor
	r.Times(10, 20, func(r spec.Chooser) {
		a.Ops = append(a.Ops, spec.Op{
			Kind: spec.OpRead, File: "file-" + strconv.Itoa(r.IntN(6)), Think: r.Between(0, c.Faulty/10),
			Deadline: time.Second, Which: r.Uint64()>>4<<3 | 5, // a read of a file
		})
	})
	return a
}

func drawDiskPlanFault(r spec.Chooser, c *spec.Config) spec.Fault {
	f := spec.Fault{
		At: r.Between(0, c.Faulty), Member: r.IntN(c.Members()), Client: -1,
		Kind: netsim.Pick(r, fault.DiskCrash, fault.DiskCrash, fault.DiskCrash, fault.ServerCrash, fault.ServerStop, fault.PeersCut, fault.Backup),
	}
	switch f.Kind {
	case fault.DiskCrash, fault.ServerCrash:
		f.Task, f.Operations = netsim.Pick(r, spec.TaskSnapshot, spec.TaskSnapshot, spec.TaskFiles, spec.TaskAny), r.IntN(12)
		f.Power, f.Again, f.Down = r.Chance(600_000), r.Chance(300_000), r.Tail(0, 5*time.Second)
	case fault.Backup:
		f.Member = spec.TheLeader
	default:
		f.For = r.Between(0, 5*time.Second)
	}
	return f
}

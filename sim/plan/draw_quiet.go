package plan

import (
	"slices"
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// quietShare returns how many plans in a million are quiet. Clusters have more quiet scenarios.
func quietShare(c *spec.Config) int {
	if c.Members() > 1 {
		return 90_000
	}
	return 20_000
}

// drawQuiet replaces a plan with one in which only one kind of thing goes wrong (Config.Quiet).
// Among other faults, no checker could say how long something may take, or that it must succeed.
func drawQuiet(r spec.Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	p.Config.Quiet = true
	if p.Config.Members() == 1 {
		netsim.Pick(r, idleLease, deleteOnFullDisk)(r, p)
		return
	}
	netsim.Pick(r, idleLease, missManyFiles, corruptBlocks, deleteOnFullDisk)(r, p)
}

// healthyPlan returns a plan for the same servers that has no workload and no faults.
func healthyPlan(old spec.Config) Plan {
	healthy := netsim.Faults{DelayMin: 20 * time.Microsecond, DelayMax: time.Millisecond, InOrder: true}
	c := spec.Config{
		Servers: old.Servers, Clients: 2, DriftPPM: old.DriftPPM, Uptime: old.Uptime, CompareEvery: time.Hour,
		Net: healthy, DiskMin: old.DiskMin, DiskMax: old.DiskMax, Interleave: old.Interleave, GapMax: time.Millisecond,
		SegmentBytes: 64 << 10, SnapshotBytes: 16 << 10, EntryBytes: 1 << 20, ReserveBytes: 128 << 10,
		AttemptTimeout: 500 * time.Millisecond, BackoffMin: old.BackoffMin, BackoffMax: old.BackoffMax,
	}
	if c.Members() > 1 {
		c.Peers = healthy
	}
	return Plan{Config: c}
}

// deleteOnFullDisk fills one disk or all of them up to the reserve, and deletes a file before or
// after that.
func deleteOnFullDisk(r spec.Chooser, p *Plan) {
	c := &p.Config
	c.Faulty, c.SnapshotBytes = 18*time.Second, 1<<20
	op := spec.Op{Kind: spec.OpLock, Lock: "lock-0", File: "file-0", Wait: -1, Steps: 1, Bytes: 1 + r.IntN(20_000)}
	remove := spec.Op{
		Kind: spec.OpLock, Lock: op.Lock, File: op.File, Wait: -1, Steps: 1, Delete: true,
		Think: r.Between(0, 8*time.Second),
	}
	p.Actors = []spec.Actor{{TTL: 3 * time.Second, Ops: []spec.Op{op, remove}}}
	all, one := r.Chance(500_000), r.IntN(c.Members())
	for member := range c.Members() {
		if all || member == one {
			p.Faults = append(p.Faults, spec.Fault{
				At: 3 * time.Second, Kind: fault.Full, Member: member, Client: -1, For: c.Faulty,
				Free: 100 << 10, Which: 1,
			})
		}
	}
}

// deleteAtRest extends a quiet plan: a client writes files and deletes them, and then nothing happens
// for more than a minute. A server may restart around the deletions, and so miss their snapshots.
func deleteAtRest(r spec.Chooser, p *Plan) {
	c := &p.Config
	a := spec.Actor{Client: 1, Start: c.Faulty + 5*time.Second, TTL: 3 * time.Second}
	end := a.Start
	r.Times(1, 3, func(r spec.Chooser) {
		write := spec.Op{Kind: spec.OpLock, Lock: "lock-9", File: "file-999", Wait: -1, Steps: 1, Bytes: 1 + r.IntN(5_000)}
		remove := spec.Op{
			Kind: spec.OpLock, Lock: write.Lock, File: write.File, Wait: -1, Steps: 1, Delete: true,
			Think: r.Between(0, 12*time.Second),
		}
		a.Ops, end = append(a.Ops, write, remove), end+remove.Think
	})
	p.Actors = append(p.Actors, a)
	corrupts := slices.ContainsFunc(p.Faults, func(f spec.Fault) bool { return f.Kind == fault.Rot })
	if !corrupts && r.Chance(500_000) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(a.Start, end+time.Second), Kind: fault.ServerCrash, Member: r.IntN(c.Members()), Client: -1,
			Down: r.Between(0, 2*time.Second), Power: r.Chance(500_000),
		})
	}
	c.Faulty = end + 70*time.Second
}

// idleLease crashes a holder that has a long lease, so that nothing is logged, and then changes the
// leader several times.
func idleLease(r spec.Chooser, p *Plan) {
	p.Actors = []spec.Actor{
		{
			TTL: 50 * time.Second,
			Ops: []spec.Op{{Kind: spec.OpLock, Lock: "lock-0", File: "file-0", Wait: -1, Steps: 1, Bytes: 10, Forget: true}},
		},
	}
	at := 4 * time.Second
	p.Faults = []spec.Fault{{At: at, Kind: fault.ClientCrash, For: time.Hour}}
	r.Times(2, 4, func(r spec.Chooser) {
		at += r.Between(6*time.Second, 12*time.Second)
		f := spec.Fault{At: at, Kind: fault.ServerStop, Member: spec.TheLeader, Client: -1, For: 5 * time.Second}
		if r.Chance(500_000) {
			f.Kind, f.For, f.Power = fault.ServerCrash, 0, r.Chance(500_000)
		}
		p.Faults = append(p.Faults, f)
	})
	p.Config.Faulty = at + 6*time.Second
}

// missManyFiles keeps a distant member down while many small files are created.
func missManyFiles(r spec.Chooser, p *Plan) {
	c := &p.Config
	delay := r.Between(8*time.Millisecond, 15*time.Millisecond)
	c.Peers.DelayMin, c.Peers.DelayMax = delay, delay
	c.Faulty, c.OpenFiles = 16*time.Second, netsim.Pick(r, 0, 4)
	p.Faults = []spec.Fault{
		{
			At: 100 * time.Millisecond, Kind: fault.ServerCrash, Member: r.IntN(c.Servers), Client: -1,
			Down: 9 * time.Second,
		},
	}
	for i := range 4 {
		a := spec.Actor{Client: i % c.Clients}
		r.Times(30, 40, func(r spec.Chooser) {
			a.Ops = append(a.Ops, spec.Op{
				Kind: spec.OpLock, Lock: "lock-" + strconv.Itoa(i), File: "file-" + strconv.Itoa(i+4*len(a.Ops)),
				Wait: -1, Steps: 1, Bytes: 1 + r.IntN(netsim.Pick(r, 100, 100, 100, 20_000)),
			})
		})
		p.Actors = append(p.Actors, a)
	}
}

// corruptBlocks writes files, and later corrupts them while they are read and backed up.
func corruptBlocks(r spec.Chooser, p *Plan) {
	c := &p.Config
	c.Faulty, c.SnapshotBytes = 12*time.Second, 4<<10
	writer := spec.Actor{}
	r.Times(3, 8, func(r spec.Chooser) {
		n := strconv.Itoa(r.IntN(2))
		writer.Ops = append(writer.Ops, spec.Op{
			Kind: spec.OpLock, Lock: "lock-" + n, File: "file-" + n, Wait: -1, Steps: 1, Bytes: 1 + r.IntN(10_000),
		})
	})
	for range 8 { // entries for the snapshot that syncs the files
		writer.Ops = append(writer.Ops, spec.Op{Kind: spec.OpLock, Lock: "lock-0", Wait: -1})
	}
	p.Actors = []spec.Actor{writer}
	rotFiles(r, p, 5*time.Second)
}

// rotFiles corrupts blocks and checksums of data files from the given time on, mostly on the leader.
// It adds reads and backups that run into the corruption.
func rotFiles(r spec.Chooser, p *Plan, from time.Duration) {
	c := &p.Config
	r.Times(3, 10, func(r spec.Chooser) {
		at := r.Between(from, c.Faulty)
		p.Faults = append(p.Faults, spec.Fault{
			At: at, Kind: fault.Rot, Member: netsim.Pick(r, spec.TheLeader, spec.TheLeader, r.IntN(c.Servers)), Client: -1,
			Place: netsim.Pick(r, spec.PlaceBlock, spec.PlaceBlock, spec.PlaceChecksum), Which: r.Uint64() >> 1,
		})
		if r.Chance(500_000) {
			p.Faults = append(p.Faults, spec.Fault{
				At: at + r.Tail(0, time.Second), Kind: fault.Backup, Member: spec.TheLeader, Client: -1,
			})
		}
	})
	reader := spec.Actor{Client: r.IntN(c.Clients), Start: from}
	r.Times(20, 40, func(r spec.Chooser) {
		reader.Ops = append(reader.Ops, spec.Op{
			Kind: spec.OpRead, File: "file-" + strconv.Itoa(r.IntN(2)), Think: r.Between(0, (c.Faulty-from)/15),
			Deadline: 5 * time.Second,
			Which:    r.Uint64()>>4<<3 | 5, // a read of a file
		})
	})
	p.Actors = append(p.Actors, reader)
}

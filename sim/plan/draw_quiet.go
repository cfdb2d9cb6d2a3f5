package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
)

// quietShare returns how many plans in a million are quiet. Clusters have more quiet scenarios.
func quietShare(c *Config) int {
	if c.Members() > 1 {
		return 90_000
	}
	return 20_000
}

// drawQuiet replaces a plan with one in which only one kind of thing goes wrong (Config.Quiet).
// Among other faults, no checker could say how long something may take, or that it must succeed.
func drawQuiet(r Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	p.Config.Quiet = true
	if p.Config.Members() == 1 {
		netsim.Pick(r, idleLease, deleteOnFullDisk)(r, p)
		return
	}
	netsim.Pick(r, idleLease, missManyFiles, corruptBlocks, deleteOnFullDisk)(r, p)
}

// healthyPlan returns a plan for the same servers that has no workload and no faults.
func healthyPlan(old Config) Plan {
	healthy := netsim.Faults{DelayMin: 20 * time.Microsecond, DelayMax: time.Millisecond, InOrder: true}
	c := Config{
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
func deleteOnFullDisk(r Chooser, p *Plan) {
	c := &p.Config
	c.Faulty, c.SnapshotBytes = 18*time.Second, 1<<20
	op := Op{Kind: OpLock, Lock: "lock-0", File: "file-0", Wait: -1, Steps: 1, Bytes: 1 + r.IntN(20_000)}
	remove := Op{
		Kind: OpLock, Lock: op.Lock, File: op.File, Wait: -1, Steps: 1, Delete: true,
		Think: r.Between(0, 8*time.Second),
	}
	p.Actors = []Actor{{TTL: 3 * time.Second, Ops: []Op{op, remove}}}
	all, one := r.Chance(500_000), r.IntN(c.Members())
	for member := range c.Members() {
		if all || member == one {
			p.Faults = append(p.Faults, Fault{
				At: 3 * time.Second, Kind: FaultFull, Member: member, Client: -1, For: c.Faulty,
				Free: 100 << 10, Which: 1,
			})
		}
	}
}

// idleLease crashes a holder that has a long lease, so that nothing is logged, and then changes the
// leader several times.
func idleLease(r Chooser, p *Plan) {
	p.Actors = []Actor{
		{
			TTL: 50 * time.Second,
			Ops: []Op{{Kind: OpLock, Lock: "lock-0", File: "file-0", Wait: -1, Steps: 1, Bytes: 10, Forget: true}},
		},
	}
	at := 4 * time.Second
	p.Faults = []Fault{{At: at, Kind: FaultClientCrash, For: time.Hour}}
	r.Times(2, 4, func(r Chooser) {
		at += r.Between(6*time.Second, 12*time.Second)
		f := Fault{At: at, Kind: FaultServerStop, Member: TheLeader, Client: -1, For: 5 * time.Second}
		if r.Chance(500_000) {
			f.Kind, f.For, f.Power = FaultServerCrash, 0, r.Chance(500_000)
		}
		p.Faults = append(p.Faults, f)
	})
	p.Config.Faulty = at + 6*time.Second
}

// missManyFiles keeps a distant member down while many small files are created.
func missManyFiles(r Chooser, p *Plan) {
	c := &p.Config
	delay := r.Between(8*time.Millisecond, 15*time.Millisecond)
	c.Peers.DelayMin, c.Peers.DelayMax = delay, delay
	c.Faulty, c.OpenFiles = 16*time.Second, netsim.Pick(r, 0, 4)
	p.Faults = []Fault{
		{
			At: 100 * time.Millisecond, Kind: FaultServerCrash, Member: r.IntN(c.Servers), Client: -1,
			Down: 9 * time.Second,
		},
	}
	for i := range 4 {
		a := Actor{Client: i % c.Clients}
		r.Times(30, 40, func(r Chooser) {
			a.Ops = append(a.Ops, Op{
				Kind: OpLock, Lock: "lock-" + strconv.Itoa(i), File: "file-" + strconv.Itoa(i+4*len(a.Ops)),
				Wait: -1, Steps: 1, Bytes: 1 + r.IntN(netsim.Pick(r, 100, 100, 100, 20_000)),
			})
		})
		p.Actors = append(p.Actors, a)
	}
}

// corruptBlocks writes files, and later corrupts them while they are read and backed up.
func corruptBlocks(r Chooser, p *Plan) {
	c := &p.Config
	c.Faulty, c.SnapshotBytes = 12*time.Second, 4<<10
	writer := Actor{}
	r.Times(3, 8, func(r Chooser) {
		n := strconv.Itoa(r.IntN(2))
		writer.Ops = append(writer.Ops, Op{
			Kind: OpLock, Lock: "lock-" + n, File: "file-" + n, Wait: -1, Steps: 1, Bytes: 1 + r.IntN(10_000),
		})
	})
	for range 8 { // entries for the snapshot that syncs the files
		writer.Ops = append(writer.Ops, Op{Kind: OpLock, Lock: "lock-0", Wait: -1})
	}
	p.Actors = []Actor{writer}
	rotFiles(r, p, 5*time.Second)
}

// rotFiles corrupts blocks and checksums of data files from the given time on, mostly on the leader.
// It adds reads and backups that run into the corruption.
func rotFiles(r Chooser, p *Plan, from time.Duration) {
	c := &p.Config
	r.Times(3, 10, func(r Chooser) {
		at := r.Between(from, c.Faulty)
		p.Faults = append(p.Faults, Fault{
			At: at, Kind: FaultRot, Member: netsim.Pick(r, TheLeader, TheLeader, r.IntN(c.Servers)), Client: -1,
			Place: netsim.Pick(r, PlaceBlock, PlaceBlock, PlaceChecksum), Which: r.Uint64() >> 1,
		})
		if r.Chance(500_000) {
			p.Faults = append(p.Faults, Fault{
				At: at + r.Tail(0, time.Second), Kind: FaultBackup, Member: TheLeader, Client: -1,
			})
		}
	})
	reader := Actor{Client: r.IntN(c.Clients), Start: from}
	r.Times(20, 40, func(r Chooser) {
		reader.Ops = append(reader.Ops, Op{
			Kind: OpRead, File: "file-" + strconv.Itoa(r.IntN(2)), Think: r.Between(0, (c.Faulty-from)/15),
			Deadline: 5 * time.Second,
			Which:    r.Uint64()>>4<<3 | 5, // a read of a file
		})
	})
	p.Actors = append(p.Actors, reader)
}

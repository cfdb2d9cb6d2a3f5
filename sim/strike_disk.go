package sim

import (
	"path"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/plan"
	"dlm/sim/simdisk"
)

// diskFaults is what is wrong with the server's disk, and the checks that damage is refused and never served.
type diskFaults struct {
	w         *World
	s         *server // whose disk it is
	harm      []*harm
	fetched   []string // the data files for which the server has asked others for blocks
	slowUntil time.Duration
	openings  int           // recoveries that succeeded
	slowTask  time.Duration // when the last of the tasks that take longer will have ended, about

	degraded      time.Duration // what each task takes longer
	degradedUntil time.Duration
	writes        int // to the log
	quickWrites   int // since the last one that a fault made slow

	fullUntil time.Duration // of the newest FaultFull
	fullSoon  *plan.Fault   // strikes before the next file task with a write
	limited   time.Duration // when the room was limited last
	filingAt  time.Duration // when the newest file task began
	logFull   bool          // the log's last batch did not fit
	logWrote  bool          // it did, as the server was told just now

	term uint64 // the highest that an entry was applied in: that it has begun was durable before
	led  uint64 // the highest that this server led in: its vote for itself was durable before
}

func newDiskFaults(s *server) *diskFaults {
	return &diskFaults{w: s.w, s: s}
}

// strike is World.strike for the disk.
func (d *diskFaults) strike(f *plan.Fault) {
	disk := d.s.disk
	switch f.Kind {
	case plan.FaultSync:
		disk.FailSync(f.Operations)
	case plan.FaultWrite:
		disk.FailWrite(f.Operations)
	case plan.FaultRead:
		disk.FailRead(f.Operations)
	case plan.FaultSlow:
		d.slowUntil = max(d.slowUntil, d.w.sim.Now()+f.For)
	case plan.FaultDegraded:
		d.degraded, d.degradedUntil = f.Latency, d.w.sim.Now()+f.For
	case plan.FaultFull:
		if f.Fills != plan.FillsNow {
			d.fullSoon = f
		} else {
			d.full(f)
		}
	case plan.FaultRot, plan.FaultStray, plan.FaultStale:
		d.damage(f)
	}
}

func (d *diskFaults) heal() {
	disk := d.s.disk
	disk.FailSync(-1)
	disk.FailWrite(-1)
	disk.FailRead(-1)
	d.slowUntil, d.degradedUntil, d.fullUntil, d.fullSoon = 0, 0, 0, nil
	d.w.healedFrom = max(d.w.healedFrom, d.slowTask) // one of them may be under way
	d.roomAgain()
}

// latency is what a degraded disk adds to each task now.
func (d *diskFaults) latency() time.Duration {
	if d.w.sim.Now() >= d.degradedUntil {
		return 0
	}
	return d.degraded
}

// slow is what a task takes longer now.
func (d *diskFaults) slow(r *netsim.RNG) time.Duration {
	longer := d.latency()
	if d.w.sim.Now() < d.slowUntil {
		d.w.count("slow disk task")
		longer += r.Between(0, time.Second)
	}
	if longer > 0 {
		d.slowTask = max(d.slowTask, d.w.sim.Now()+longer)
	}
	return longer
}

// wrote counts a write to the log.
func (d *diskFaults) wrote(took time.Duration) {
	d.writes++
	if d.quickWrites++; took > busyDisks {
		d.quickWrites = 0
	}
}

// knownQuick says whether the disk's recent writes give the servers no reason to think it slow.
func (d *diskFaults) knownQuick() bool { return d.quickWrites >= 5 }

// inForce takes the term of the newest applied entry, and whether the server leads in it.
func (d *diskFaults) inForce(term uint64, leads bool) {
	d.term = max(d.term, term)
	if leads || len(d.w.servers) == 1 { // a lone voter votes in every term
		d.led = max(d.led, term)
	}
}

// hardState checks the term and the vote that recovery found: who forgets a vote may give another one in the same term.
func (d *diskFaults) hardState(h *raftpb.HardState) {
	d.w.checked("G5 vote")
	if h.GetTerm() < d.term || h.GetTerm() == d.led && d.led > 1 && h.GetVote() != d.s.member() {
		d.w.fail("G5", "term %d was in force, and recovery found term %d with a vote for %d", d.term, h.GetTerm(), h.GetVote())
	}
}

// diskStopped begins the names of the counts of where crashes have interrupted the disk's user.
const (
	diskStopped           = "disk stopped: "
	diskStoppedInRecovery = diskStopped + "recovery: "
)

// crashed counts such a place, in recovery apart.
func (d *diskFaults) crashed(inRecovery bool) {
	before, refused, ok := d.s.disk.Stopped()
	if !ok {
		return
	}
	name := diskStopped
	if inRecovery {
		name = diskStoppedInRecovery
	}
	d.w.count(name + "after " + opName(before) + ", before " + opName(refused))
}

// filed sees the outcome of a file task.
func (d *diskFaults) filed(res replica.FileResult) {
	write, snapshot, segment := res.DidNotFit()
	if write {
		d.w.count("an append did not fit into its file")
	}
	if snapshot {
		d.w.count("a snapshot did not fit")
	}
	if segment {
		d.w.count("the next segment did not fit")
	}
}

func opName(o simdisk.Op) string {
	base, temporary := strings.CutSuffix(path.Base(o.Name), ".tmp")
	what := "data file"
	switch {
	case o.Kind == "":
		return "the start"
	case o.Name == "":
		what = "removed file"
	case base == "next":
		what = "next segment"
	case strings.HasPrefix(base, "segment-"):
		what = "segment"
	case strings.HasPrefix(base, "snapshot-"):
		what = "snapshot"
	case strings.HasSuffix(base, ".crc"):
		what = "sidecar"
	case o.Kind == "syncdir" || o.Kind == "mkdir":
		what = "directory"
	}
	if temporary {
		what = "unfinished " + what
	}
	return o.Kind + " of " + what
}

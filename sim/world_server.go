package sim

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/replica"
	"dlm/replica/relay"
	"dlm/sim/plan"
	"dlm/sim/simdisk"
	"dlm/wal"
)

const (
	dataDir  = "data"
	filesDir = dataDir + "/files"
	// firstMember is the id of the first server in the group.
	firstMember = 1
)

// server is the process on one server machine, with its disk, which outlives it.
type server struct {
	process
	disk  *simdisk.Disk
	tasks *diskWork

	node  *replica.Node
	store *wal.Store

	log         *replica.LogTask
	file        *replica.FileTask
	diskCrash   *plan.Fault // strikes in the middle of the next task
	crashAt     *plan.Fault // strikes when the process comes to its point
	loop        int         // so many more crashes of loopFault
	loopFault   *plan.Fault
	restarts    int
	lastApplied uint64
	version     uint64        // of batches that its program applies
	flipped     bool          // a bit of its lock table is not as it should be
	flippedAt   uint64        // the last log position before that
	stops       int           // how often it has stopped for that
	begun       int           // how often it has begun to pull the state of another one
	begunAt     time.Duration // when it first did
	copies      []olderCopy
	isOld       bool   // its disk was put back to one of them
	unverified  uint64 // the last member from which it was told to take an unverified snapshot
	trusts      bool   // it was told to take a state that most members have not agreed on

	accepted []*accepted   // connections, if there are other servers
	view     relay.View    // by which it was decided about them
	dials    uint64        // connections to other servers so far
	lines    []*line       // to the other servers
	off      bool          // the machine is switched off
	crowded  bool          // the process refuses the next line
	heard    time.Duration // when something that it has sent reached another server last
	knows    acquaintance  // the other servers' addresses
	stallMid *plan.Fault   // strikes when it leads and a read waits
	atRest   func()        // what follows when the node was stopped and is idle
	stuck    time.Duration // until then its disk stands still
	stuckAt  time.Duration // when a task for the log began meanwhile
	logDue   time.Duration // when the latest task for the log ends

	downSince time.Duration // when its process ended last

	disks   *diskFaults
	images  imageChecker
	backups *backups
}

func newServer(w *World, id int) *server {
	s := &server{images: imageChecker{w: w}}
	s.process.w, s.process.id = w, id // its streams depend on these
	s.process = newProcess(w, id, serverLane(id), s.stream(plan.StreamServer), s)
	s.disk = simdisk.New(s.stream(plan.StreamDisk))
	s.tasks = newDiskWork(s)
	s.disks = newDiskFaults(s)
	s.backups = newBackups(s)
	if w.scribe != nil {
		s.disk.Watch = func(o simdisk.Op) { w.scribe.named(s, o) }
	}
	return s
}

// start recovers and begins to serve. It is called again later if the process dies in recovery.
func (s *server) start(again *plan.Fault) {
	if s.up {
		return
	}
	s.life++
	s.knows = acquaintance{}
	if again != nil {
		s.disk.StopAfter(again.Operations)
	}
	s.disks.opening()
	before := olderCopy{disk: s.copyDisk(), member: s.member()}
	store, rec, err := wal.Open(s.tasks.fs(), dataDir, wal.Options{SegmentBytes: s.w.plan.Config.SegmentBytes, OpenFiles: s.w.plan.Config.OpenFiles})
	if err != nil {
		s.cannotOpen(err)
		return
	}
	before.start, before.alone = rec.Start, votedAlone(rec, s.member())
	s.keepCopy(before)
	s.disks.opened()
	s.disks.hardState(rec.HardState)
	cfg := s.w.plan.Config
	version := s.programVersion()
	s.w.upgraded(s, version)
	self := replica.Config{
		BatchVersion: version, OldestVersion: s.w.oldest(),
		MemberID: s.member(), Version: "sim", SnapshotBytes: cfg.SnapshotBytes, EntryBytes: cfg.EntryBytes, SnapshotSlice: cfg.SnapshotSlice,
		ReadWindow: cfg.ReadWindow, ReadSlice: cfg.ReadWindow / 4,
		MaxPending: cfg.MaxPending, MaxWait: cfg.MaxWait, MaxFileBytes: cfg.MaxFileBytes, Observe: s.observe, ObserveRepair: s.repaired,
		CompareEvery: cmp.Or(cfg.CompareEvery, compareEvery), ObserveSnapshot: func(index uint64) { s.images.begins(s.node, index) },
		ReserveBytes: cfg.ReserveBytes, LogReserveBytes: uint64(cfg.SegmentBytes) / 4,
	}
	if cfg.WallClocks {
		self.WallMillis = s.wallMillis
	}
	s.introduce(&self)
	s.node, err = replica.Start(self, rec, s.read())
	if err != nil {
		s.w.fail("G5", "the server cannot start: %v", err)
		return
	}
	if number := s.node.StartNumber(); number != rec.Start {
		if err := store.SetStart(number); err != nil {
			s.node = nil
			s.cannotOpen(err)
			return
		}
	}
	s.store, s.up, s.off = store, true, false
	s.restarts++
	s.contained()
	s.w.twins.Started(s.node.Core())
	s.w.group.Synced(s.id, rec.Snapshot.Index+uint64(len(rec.Entries)))
	s.w.outageEnds()
	s.w.mark("server up", s.life, rec.Snapshot.Index, uint64(len(rec.Entries)))
	s.w.scribe.up(s.lane, "the server starts from the snapshot at position %d and %d entries after it", rec.Snapshot.Index, len(rec.Entries))
	s.w.probes.serverUp(s, rec)
	if again != nil {
		// What is left of the budget strikes later: as soon as the first task meets it.
		s.w.count("recovery under a budget")
	}
	s.crashAgain()
	s.drawLines()
	s.flush()
}

// cannotOpen: the data directory does not open. That is right only after a fault of the disk.
func (s *server) cannotOpen(err error) {
	s.w.note("recovery stopped", s.life, 0, 0)
	switch {
	case errors.Is(err, simdisk.ErrStopped) || errors.Is(err, simdisk.ErrInjected):
		s.w.count("crash in recovery")
		s.disks.crashed(true)
	case errors.Is(err, wal.ErrFull) && s.disk.Limited():
		s.w.count("no room for recovery")
	case !s.disks.refused(err):
		s.w.fail("G5", "the server cannot start: %v", err)
		return
	}
	s.stopDisk(s.rng.Chance(500_000))
	s.restartAfter(nil, 0)
}

// crash ends the process in the middle of whatever it did.
func (s *server) crash(f *plan.Fault) {
	if !s.up {
		return
	}
	s.w.probes.serverDies(s)
	if s.w.plan.Config.Grows && !s.w.members.votes(s.member()) {
		s.w.count("a server dies before it has a vote")
	}
	// A task on its way gets some of its operations done.
	s.disk.StopAfter(f.Operations)
	s.tasks.rush(f)
	s.disks.crashed(false)
	s.end(f.Power, f)
	again := f
	if !f.Again {
		again = nil
	}
	s.restartAfter(again, f.Down)
}

var downNames = map[bool]string{false: "crash", true: "power cut"}

// end is the end of the process; why may be nil.
func (s *server) end(power bool, why *plan.Fault) {
	s.w.elapsed.look(s)
	s.w.mark("server down", s.life, b2u(power), 0)
	s.w.scribe.down(s.lane, downNames[power], why, "the server is down: "+downNames[power])
	s.tasks.drop()
	s.images.down()
	s.downSince = s.w.sim.Now()
	s.dies()
	s.node, s.store, s.log, s.file, s.crashAt = nil, nil, nil, nil, nil
	s.accepted, s.view, s.lines, s.off = nil, relay.View{}, nil, power
	s.crowded, s.atRest, s.stallMid = false, nil, nil
	s.w.outageBegins()
	s.w.net.CloseServer(s.id, power)
	s.w.net.CloseClient(netsim.Dialler(s.id), time.Duration(b2u(power))*time.Second)
	s.stopDisk(power)
	if power {
		s.w.count("power cut")
	} else {
		s.w.count("server crash")
	}
}

func (s *server) stopDisk(power bool) {
	if power {
		s.disk.PowerCut()
	} else {
		s.disk.Crash()
	}
}

// restartAfter starts the process a while after it was down for so long.
func (s *server) restartAfter(again *plan.Fault, down time.Duration) {
	s.after(down+s.rng.Tail(5*time.Millisecond, 4*time.Second), func() {
		if s.w.healed {
			again = nil
		}
		s.start(again)
	})
}

// woken implements program.
func (s *server) woken() bool {
	if s.crashHere(plan.PointArrival) {
		return false
	}
	s.disks.working()
	return true
}

// receive takes a frame in.
func (s *server) receive(now time.Duration, conn uint64, frame []byte) {
	var f dlmv1.ClientFrame
	if err := f.UnmarshalVT(frame); err != nil {
		s.w.fail("sim", "a frame does not decode: %v", err)
		return
	}
	s.w.scribe.received(s, &f)
	s.w.probes.arrived(&f)
	s.node.Receive(now, conn, &f)
}

// flush implements program.
func (s *server) flush() {
	eff := s.node.Flush(s.read())
	s.stepped()
	if eff.Err != nil {
		s.stopped(eff.Err)
		return
	}
	if eff.Restart {
		s.w.count("started anew with the state of another server")
		s.caughtUp(true)
		s.end(false, nil)
		s.after(s.rng.Between(time.Millisecond, 50*time.Millisecond), func() { s.start(nil) })
		return
	}
	s.checkSoleVoterReads()
	if s.crashHere(plan.PointDecided) {
		return
	}
	for _, f := range eff.Peers {
		s.post(f)
	}
	for _, o := range eff.Frames {
		for _, a := range o.Frame.GetAnswers() {
			s.disks.answered(a)
			s.w.stale.Sent(a, s.w.leader() != s || s.w.terms.Later(s.node.Term()))
			if a.GetIndex() != 0 {
				s.w.group.Answered(a.GetIndex())
			}
		}
		b, err := o.Frame.MarshalVT()
		if err != nil {
			s.w.fail("sim", "a frame does not encode: %v", err)
			return
		}
		s.w.net.SendToClient(o.Conn, b)
	}
	for _, id := range eff.Await {
		s.w.count("reads that waited for room")
		s.deliver(func(time.Duration) { s.node.Taken(id) })
	}
	for i := range eff.Backup {
		s.backups.part(&eff.Backup[i])
	}
	s.look(eff.Hangup)
	if f := s.stallMid; f != nil && s.node.Leading() && s.node.ReadsWait() {
		s.stallMid = nil
		s.w.count("a leader is frozen while a read waits")
		s.stall(f.For)
		s.w.scribe.freeze(s.lane, f.For, "stands still")
	}
	if s.crashHere(plan.PointSent) {
		return
	}
	if eff.Log != nil {
		s.startLog(eff.Log)
	}
	if eff.File != nil {
		s.startFile(eff.File)
	}
	if s.atRest != nil && s.node.Idle() {
		s.atRest()
		return
	}
	s.arm()
}

// stopped: the node gave up. That is right only after a fault of the disk.
func (s *server) stopped(err error) {
	s.w.note("server stops", s.life, 0, 0)
	s.w.logf("%v", err)
	if s.left(err) || s.forgot(err) || s.diverged(err) {
		return
	}
	if !errors.Is(err, simdisk.ErrInjected) && !errors.Is(err, simdisk.ErrStopped) && !errors.Is(err, wal.ErrBroken) &&
		!s.disks.filingRefused(err) {
		s.w.fail("G5", "the server stopped: %v", err)
		return
	}
	s.w.count("stopped by the disk")
	s.end(s.rng.Chance(500_000), nil)
	s.restartAfter(nil, 0)
}

func (s *server) diskTime() time.Duration {
	c := &s.w.plan.Config
	d := s.rng.Between(c.DiskMin, c.DiskMax)
	if !s.w.healed && s.rng.Chance(20_000) {
		d += s.rng.Tail(0, c.DiskSlow)
		s.disks.slowTask = max(s.disks.slowTask, s.w.sim.Now()+d)
	}
	return max(d+s.disks.slow(s.rng), s.stuck-s.w.sim.Now())
}

func (s *server) startLog(t *replica.LogTask) {
	s.log = t
	s.logging(t.Indexes())
	d := s.diskTime()
	if s.stuck > s.w.sim.Now() && s.stuckAt == 0 {
		s.stuckAt = s.w.sim.Now()
	}
	s.logDue = s.w.sim.Now() + d
	task := s.w.scribe.diskTask(s, "log", d, t)
	if s.diskCrash != nil && s.diskCrash.Task == plan.TaskAny {
		s.maybeDiskCrash(d)
	}
	var res replica.LogResult
	began := s.w.sim.Now()
	s.tasks.start(true, d, func() { res = t.Run(s.store) }, func() {
		s.log = nil
		res.Took = s.w.sim.Now() - began
		s.disks.wrote(res.Took)
		s.w.scribe.diskDone(s, task, "log", res.Err())
		if _, last := t.Indexes(); last > 0 && res.Wrote() {
			s.w.group.Synced(s.id, last)
		}
		if res.Err() == nil && s.crashHere(plan.PointSynced) {
			return
		}
		s.deliver(func(now time.Duration) {
			s.disks.logged(res)
			s.node.LogDone(now, res)
		})
	})
}

func (s *server) startFile(t *replica.FileTask) {
	s.file = t
	d := s.diskTime()
	task := s.w.scribe.diskTask(s, "files", d, nil)
	if s.diskCrash != nil && (s.diskCrash.Task != plan.TaskSnapshot || s.letsFilesGo(t)) {
		s.maybeDiskCrash(d)
	}
	var res replica.FileResult
	s.tasks.start(false, d, func() {
		s.disks.filing(t)
		res = t.Run(s.store)
	}, func() {
		s.file = nil
		s.w.scribe.diskDone(s, task, "files", res.Err())
		s.disks.filed(res)
		if part, first, last, ok := res.SnapshotPart(); ok {
			s.images.part(part, first, last)
		}
		s.deliver(func(now time.Duration) { s.node.FileDone(now, res) })
	})
}

// letsFilesGo says whether a task ends with the removal of data files.
func (s *server) letsFilesGo(t *replica.FileTask) bool {
	return slices.ContainsFunc(s.disk.Names(filesDir), func(name string) bool {
		id, err := strconv.ParseUint(name, 16, 64)
		return err == nil && t.LetsGo(id)
	})
}

func (s *server) maybeDiskCrash(d time.Duration) {
	f := s.diskCrash
	if f == nil {
		return
	}
	s.diskCrash = nil
	s.after(d/2, func() { s.crash(f) })
}

// nextTimer implements program.
func (s *server) nextTimer() (time.Duration, bool) { return s.node.NextTimer() }

func b2u(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

package machine

import (
	"time"

	"dlm/replica"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
	"dlm/sim/trace"
)

// QuickWrite is the longest write to the log that gives a server no reason to call its disk slow.
const QuickWrite = 100 * time.Millisecond

// storage is a server's disk tasks, and what decides how long they take.
type storage struct {
	tasks       *taskRunner
	logTask     *replica.LogTask  // in progress, or nil
	fileTask    *replica.FileTask // likewise
	logUnseen   bool
	logWriteEnd time.Duration
	hungUntil   time.Duration
	hungSince   time.Duration
	volume      volume
}

// volume is the state that a new disk resets. observe.DiskState explains the fields that it shows.
type volume struct {
	slowUntil     time.Duration
	degradedBy    time.Duration
	degradedUntil time.Duration
	slowTasksEnd  time.Duration // about when the last task that a fault has slowed down ends

	logWrites    int
	quickWrites  int // in a row, up to now
	limitedUntil time.Duration
	logFull      bool
	lastWriteFit bool
	rolledBack   bool
}

func (s *Server) FreeBytes() int64              { return s.Disk.Free() }
func (s *Server) FileNames(dir string) []string { return s.Disk.Names(dir) }
func (s *Server) FileSize(name string) int64    { return s.Disk.Size(name) }

// SpaceLevel implements observe.Server.
func (s *Server) SpaceLevel() (name string, low bool) {
	level := s.Replica.Disk().Level
	return level.String(), level != replica.DiskOK
}

// DiskState implements observe.Server.
func (s *Server) DiskState() observe.DiskState {
	v := &s.volume
	return observe.DiskState{
		WritingLog: s.logTask != nil, WritingFiles: s.fileTask != nil,
		LogWriteEnd: s.logWriteEnd, LogWrites: v.logWrites, LogUnseen: s.logUnseen,
		Latency: s.diskLatency(), HungUntil: s.hungUntil, HungSince: s.hungSince,
		Limited: s.Disk.Limited(), LimitedUntil: v.limitedUntil, LogFull: v.logFull, RolledBack: v.rolledBack,
	}
}

// Healthy implements observe.Server.
func (s *Server) Healthy() bool {
	delayedUntil := max(s.stalledUntil, s.hungUntil, s.volume.slowUntil)
	return s.up && delayedUntil <= s.cluster.Now() && s.diskLatency() == 0 && !s.Disk.Limited()
}

// DiskLooksQuick reports whether the recent writes to the log were all quick.
func (s *Server) DiskLooksQuick() bool { return s.volume.quickWrites >= 5 }

// SlowDisk adds up to a second to each task that begins within d.
func (s *Server) SlowDisk(d time.Duration) {
	s.volume.slowUntil = max(s.volume.slowUntil, s.cluster.Now()+d)
}

// DegradeDisk adds a fixed latency to each task that begins within d.
func (s *Server) DegradeDisk(latency, d time.Duration) {
	s.volume.degradedBy, s.volume.degradedUntil = latency, s.cluster.Now()+d
}

// HangDisk keeps new tasks from ending before a time.
func (s *Server) HangDisk(until time.Duration) { s.hungUntil, s.hungSince = until, 0 }

// RestoreDiskSpeed ends SlowDisk and DegradeDisk. A task in progress stays slow.
func (s *Server) RestoreDiskSpeed() {
	s.volume.slowUntil, s.volume.degradedUntil = 0, 0
	s.cluster.ExtendDisturbance(s.volume.slowTasksEnd)
}

// RestoreDiskSpace lifts any limit on the disk's capacity, unless the plan has permanent ones.
func (s *Server) RestoreDiskSpace() {
	if len(s.cluster.Config.Disks) > 0 {
		return
	}
	if s.Disk.Limited() {
		s.volume.limitedUntil = s.cluster.Now()
	}
	s.Disk.SetFree(-1)
	s.Disk.CopyOnWrite(false)
}

// StopDisk tells the disk that its process is gone. A power cut can also lose unsynced writes.
func (s *Server) StopDisk(powerCut bool) {
	if powerCut {
		s.Disk.PowerCut()
	} else {
		s.Disk.Crash()
	}
}

// InterruptTasks precedes a crash. The tasks in progress perform that many more operations together.
// Without Config.Interleave, the file task runs first or not at all, and withFiles makes it run.
func (s *Server) InterruptTasks(operations int, withFiles bool) {
	s.Disk.StopAfter(operations)
	if s.cluster.Config.Interleave {
		s.tasks.finishNow()
		return
	}
	if s.fileTask != nil && (s.logTask == nil || withFiles || s.RNG.Chance(500_000)) {
		s.fileTask.Run(s.Store)
		s.cluster.Count("crash in a file task")
	}
	if s.logTask != nil {
		s.logTask.Run(s.Store)
		s.cluster.Count("crash in a log task")
	}
}

func (s *Server) diskLatency() time.Duration {
	if s.cluster.Now() >= s.volume.degradedUntil {
		return 0
	}
	return s.volume.degradedBy
}

func (s *Server) drawTaskDuration() time.Duration {
	cfg, now, v := s.cluster.Config, s.cluster.Now(), &s.volume
	d := s.RNG.Between(cfg.DiskMin, cfg.DiskMax)
	if !s.cluster.healed && s.RNG.Chance(20_000) {
		d += s.RNG.Tail(0, cfg.DiskSlow)
		v.slowTasksEnd = max(v.slowTasksEnd, now+d)
	}
	extra := s.diskLatency()
	if now < v.slowUntil {
		s.cluster.Count("slow disk task")
		extra += s.RNG.Between(0, time.Second)
	}
	if extra > 0 {
		v.slowTasksEnd = max(v.slowTasksEnd, now+extra)
	}
	return max(d+extra, s.hungUntil-now)
}

func (s *Server) startLogTask(t *replica.LogTask) {
	c, began := s.cluster, s.cluster.Now()
	first, last := t.Indexes()
	s.logTask = t
	s.recordProposals(t.Entries())
	d := s.drawTaskDuration()
	if s.hungUntil > began && s.hungSince == 0 {
		s.hungSince = began
	}
	s.logWriteEnd = began + d
	event := c.Trace.LogTask(s.id, d, first, last)
	s.Hooks.LogTaskScheduled(d)
	var result replica.LogResult
	run := func() { result = t.Run(s.Store) }
	s.tasks.start(trace.TaskLog, d, run, func() {
		s.logTask = nil
		result.Took = c.Now() - began
		s.volume.countWrite(result.Took)
		c.Trace.TaskDone(s, event, trace.TaskLog, result.Err())
		if last > 0 && result.Wrote() {
			c.On.LogSynced.Publish(observe.LogWrite{Server: s, Entries: t.Entries()})
		}
		if result.Err() == nil && s.Hooks.Reached(spec.PointSynced) {
			return
		}
		s.logUnseen = true
		s.Deliver(func(now time.Duration) { s.logDone(now, result) })
	})
}

func (v *volume) countWrite(took time.Duration) {
	v.logWrites++
	v.quickWrites++
	if took > QuickWrite {
		v.quickWrites = 0
	}
}

func (s *Server) logDone(now time.Duration, result replica.LogResult) {
	s.logUnseen = false
	s.volume.lastWriteFit = result.Wrote()
	if result.Full() {
		s.volume.logFull = true
		s.cluster.Count("a batch did not fit into the log")
	}
	s.Replica.LogDone(now, result)
}

func (s *Server) startFileTask(t *replica.FileTask) {
	c := s.cluster
	s.fileTask = t
	d := s.drawTaskDuration()
	event := c.Trace.FileTask(s.id, d)
	s.Hooks.FileTaskScheduled(d, t)
	var result replica.FileResult
	run := func() {
		s.Hooks.BeforeFileTask(t)
		result = t.Run(s.Store)
	}
	s.tasks.start(trace.TaskFiles, d, run, func() {
		s.fileTask = nil
		c.Trace.TaskDone(s, event, trace.TaskFiles, result.Err())
		s.countLackOfSpace(result)
		if part, first, last, ok := result.SnapshotPart(); ok {
			c.On.SnapshotWritten.Publish(observe.SnapshotPart{Server: s, Snapshot: part, First: first, Last: last})
		}
		s.Deliver(func(now time.Duration) { s.Replica.FileDone(now, result) })
	})
}

func (s *Server) countLackOfSpace(result replica.FileResult) {
	write, snapshot, segment := result.DidNotFit()
	if write {
		s.cluster.Count("an append did not fit into its file")
	}
	if snapshot {
		s.cluster.Count("a snapshot did not fit")
	}
	if result.RemovedEarly() {
		s.cluster.Count("deleted files are removed ahead of the snapshot")
	}
	if segment {
		s.cluster.Count("the next segment did not fit")
	}
}

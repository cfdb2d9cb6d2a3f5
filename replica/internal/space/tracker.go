// Package space tracks the free space of a member's disk, and decides which requests must be refused
// for lack of it. It also decides when to measure, when to preallocate the log's next segment, and when
// to retry writes that did not fit.
//
// A Tracker learns of the disk from the results of tasks. What the rest of the node needs of the disk
// is passed to each call, as a Demand.
package space

import (
	"math"
	"time"

	"dlm/replica/internal/capacity"
	"dlm/replica/internal/filequeue"
	"dlm/wal"
)

// Level says how short of space the disk is. replica.DiskLevel describes the values.
type Level int

// The levels. Members report them to each other as numbers.
const (
	OK Level = iota
	Tight
	Low
	Full
)

// Config has the settings of replica.Config that concern disk space.
type Config struct {
	ReserveBytes, LogReserveBytes uint64
	SpaceRetry                    time.Duration
}

// Demand is what the node needs of the disk at one time, besides the writes in its file queue.
type Demand struct {
	Now           time.Duration
	Pending       capacity.Amount // the appends that are accepted, but not applied yet
	SnapshotBytes uint64          // the size of a snapshot
	HasPeers      bool

	LogFull      bool // a batch did not fit
	DownloadFull bool // the files that the member has missed do not fit
	SnapshotFull bool // the disk is too full for a snapshot
}

// Tracker is the state of one disk. It is not safe for concurrent use.
type Tracker struct {
	cfg   Config
	files *filequeue.Queue // runs its jobs

	level   Level
	retryAt time.Duration // when to measure and retry; ignored at OK

	room        capacity.Amount // what appends may still use
	lacksInodes bool
	stored      capacity.Amount // what the data files took at the last measurement
	ledger      capacity.Ledger

	free       uint64 // the file system's free bytes, if measured
	freeInodes uint64
	unprepared uint64 // how many of those bytes the log's next segment is going to take
	measured   bool
	measuredAt time.Duration
	measuring  bool // a measureJob is queued or running

	logFree      int64 // the bytes that the log can take without a new segment
	segmentReady bool  // the log's next segment is preallocated
	preparing    bool  // a SegmentJob is queued or running
	noSegment    bool  // the last SegmentJob did not fit, or it waits for a snapshot

	// canCut says that the log has a closed segment. A snapshot at index nextCut or later would free
	// it.
	canCut  bool
	nextCut uint64
}

// New returns a tracker that has no measurement yet.
func New(cfg Config, queue *filequeue.Queue) *Tracker { return &Tracker{cfg: cfg, files: queue} }

// Status is a tracker's view of the disk.
type Status struct {
	Level       Level
	Room        capacity.Amount // what appends may still use
	InFiles     capacity.Amount // what the data files take once the applied appends are written
	LacksInodes bool
	Free        uint64 // the file system's free bytes; 0 before the first measurement
	LogFree     int64  // the bytes that the log can take without a new segment
	NoSegment   bool   // the log's next segment does not fit, or waits for a snapshot
}

// Status returns the current view. Its level and room are those of the last Update.
func (s *Tracker) Status() Status {
	return Status{
		Level: s.level, Room: s.room, InFiles: s.stored.Plus(s.unwritten()), LacksInodes: s.lacksInodes,
		Free: s.free, LogFree: s.logFree, NoSegment: s.noSegment,
	}
}

// Short reports whether the level is above OK.
func (s *Tracker) Short() bool { return s.level != OK }

// NextRetry returns when RetryDue becomes true, if it does.
func (s *Tracker) NextRetry() (at time.Duration, ok bool) { return s.retryAt, s.Short() }

// Freed makes a retry due, because something has been deleted.
func (s *Tracker) Freed(now time.Duration) { s.retryAt = now }

// RetryDue reports whether it is time to measure again, and to retry writes that did not fit.
func (s *Tracker) RetryDue(now time.Duration) bool { return s.level != OK && now >= s.retryAt }

// Available returns what is free beyond the reserve.
func (s *Tracker) Available(d Demand) capacity.Amount { return s.above(s.Reserve(d)) }

// Lacks reports whether the free space is below the reserve plus the given bytes.
func (s *Tracker) Lacks(d Demand, bytes uint64) bool {
	return s.measured && s.free < s.Reserve(d).Bytes+bytes
}

// above returns what is free beyond a reserve. There is no limit before the first measurement.
func (s *Tracker) above(reserve capacity.Amount) capacity.Amount {
	if !s.measured {
		return capacity.Amount{Bytes: math.MaxInt64, Inodes: math.MaxInt64}
	}
	return capacity.Amount{Bytes: s.free, Inodes: s.freeInodes}.Minus(reserve)
}

// reservedInodes is how many inodes new files may not use. The log and snapshots need few of them; the
// rest is for appends that a follower gets although it has no room.
const reservedInodes = 32

// Owed returns the space that must still be written before the log can be compacted: the applied
// appends, and the next snapshot beside the last one.
func (s *Tracker) Owed(d Demand) capacity.Amount {
	return s.unwritten().Plus(capacity.Amount{Bytes: 2 * d.SnapshotBytes})
}

// unwritten returns what the applied appends have yet to take in their files.
func (s *Tracker) unwritten() capacity.Amount {
	b := s.files.Backlog()
	return capacity.InFiles(b.Bytes, b.NewFiles)
}

// Reserve returns what new appends must leave free: for the log, and for what is already accepted.
func (s *Tracker) Reserve(d Demand) capacity.Amount {
	forLog := capacity.Amount{Bytes: s.cfg.ReserveBytes + s.unprepared, Inodes: reservedInodes}
	return forLog.Plus(s.Owed(d)).Plus(d.Pending)
}

// Update derives the room and the level from the last measurement, and from writes that did
// not fit.
func (s *Tracker) Update(d Demand) {
	s.noSegment = s.noSegment && !s.segmentReady
	need := s.Reserve(d)
	if s.room.Bytes == 0 && s.level != OK {
		need.Bytes += need.Bytes / 8 // hysteresis, so that the level does not change with every append
	}
	s.room = s.above(need)
	s.lacksInodes = s.room.Inodes == 0 && s.room.Bytes > 0
	full := d.LogFull || d.DownloadFull
	if full || s.noSegment || d.SnapshotFull {
		s.room.Bytes = 0
	}
	before := s.level
	switch {
	case full:
		s.level = Full
	case s.noSegment && s.logFree < int64(s.cfg.LogReserveBytes):
		s.level = Low
	case s.room.Lacks(true) != capacity.None:
		s.level = Tight
	default:
		s.level = OK
	}
	if before == OK && s.level != OK {
		s.retryAt = d.Now + s.cfg.SpaceRetry
	}
}

// refresh measures the free space again, unless the last measurement is newer than the given time.
func (s *Tracker) refresh(before time.Duration) {
	if s.measured && s.measuredAt <= before {
		s.measure()
	}
}

// measure starts a file task, unless one is coming anyway: each ends with a measurement.
func (s *Tracker) measure() {
	if !s.files.Busy() && !s.files.HasWork() && !s.measuring {
		s.measuring = true
		s.files.Add(measureJob{})
	}
}

// Interval is how old the measurement of free space may become.
const Interval = 5 * time.Second

// Watch preallocates the log's next segment, and keeps the measurement of free space current.
func (s *Tracker) Watch(d Demand, retry, stopped bool) {
	needsSegment := !s.segmentReady && !s.preparing && !stopped
	switch {
	case !needsSegment:
	case s.segmentAwaitsSnapshot(d):
		s.noSegment = true
		s.Update(d)
	case !s.noSegment || retry:
		s.preparing = true
		s.files.Add(&SegmentJob{})
	}
	if retry {
		s.retryAt = d.Now + s.cfg.SpaceRetry
		s.measure()
	} else if !stopped {
		s.refresh(d.Now - Interval)
	}
}

// segmentAwaitsSnapshot reports whether the next segment would come out of the reserve, although a
// snapshot can free an old one in time. Appends in flight may need that reserve.
func (s *Tracker) segmentAwaitsSnapshot(d Demand) bool {
	need := s.Reserve(d).Bytes
	if d.HasPeers {
		need += s.unprepared // until the next report, the leader counts this space as room for appends
	}
	usesReserve := s.measured && s.free < need
	return usesReserve && s.canCut && s.logFree >= 2*int64(s.cfg.LogReserveBytes)
}

// RecordLog records how many bytes the log can take without a new segment, and whether its next segment
// is preallocated.
func (s *Tracker) RecordLog(free int64, segmentReady bool) {
	s.logFree, s.segmentReady = free, segmentReady
}

// RecordCut records the lowest index at which a snapshot would free a log segment. ok is false if the
// log has no closed segment.
func (s *Tracker) RecordCut(index uint64, ok bool) { s.nextCut, s.canCut = index, ok }

// WantsCut reports whether space is short, and a snapshot at the applied index would drop a log
// segment that the last snapshot does not.
func (s *Tracker) WantsCut(snapshot, applied uint64) bool {
	return s.Short() && s.canCut && snapshot < s.nextCut && s.nextCut <= applied
}

// Record records a file task's measurement. freedSpace says that the task deleted log segments.
func (s *Tracker) Record(d Demand, found wal.Space, freedSpace bool) {
	newSegment := found.Ready && !s.segmentReady
	s.measured, s.measuredAt = true, d.Now
	s.free, s.freeInodes = found.Free, found.Inodes
	s.stored = capacity.InFiles(int(found.FileBytes), found.Files)
	s.unprepared = found.Unprepared
	s.logFree, s.segmentReady = found.Log, found.Ready
	if d.LogFull && newSegment || freedSpace { // what waits for space may fit now
		s.retryAt = d.Now
	}
	s.Update(d)
}

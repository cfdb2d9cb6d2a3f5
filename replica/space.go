package replica

import (
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wal"
)

// DiskLevel says how short of space the disk is. Renewals and releases are accepted as long as the
// log has space.
type DiskLevel int

const (
	// DiskOK: nothing is refused.
	DiskOK DiskLevel = iota
	// DiskTight: less than the reserve is free, or a write did not fit. Appends are refused.
	DiskTight
	// DiskLow: the log's next segment does not fit, and the active one is nearly full. Opens,
	// acquires and new limits are refused as well.
	DiskLow
	// DiskFull: a batch does not fit in the log. It waits for space, and all requests are refused.
	DiskFull
)

func (l DiskLevel) String() string {
	return [...]string{"ok", "tight", "low", "full"}[l]
}

// Disk describes the state of a node's disk.
type Disk struct {
	Level DiskLevel
	// Free is the file system's free space at the last measurement. Reserve is the part of it that
	// appends may not use.
	Free, Reserve uint64
	// Log is how many bytes the log can take before it needs another segment.
	Log int64
	// Sync is how long a write to the log takes: the median of the latest writes, or the duration
	// of a long one that is running or has just ended. 0 = unknown.
	Sync time.Duration
}

// Disk returns the state of the node's disk.
func (n *Node) Disk() Disk {
	s := &n.space
	return Disk{Level: s.level, Free: s.free, Reserve: n.reserve(), Log: s.logFree, Sync: n.log.syncTime(n.now)}
}

// spaceState tracks the disk's free space, and schedules retries of writes that did not fit.
type spaceState struct {
	level   DiskLevel
	retryAt time.Duration // when to measure and retry; ignored at DiskOK

	free       uint64 // the file system's free bytes, if measured
	measured   bool
	measuredAt time.Duration
	measuring  bool // a measureJob is queued or running

	logFree      int64 // the bytes that the log can take without a new segment
	segmentReady bool  // the log's next segment is preallocated
	preparing    bool  // a segmentJob is queued or running
	noSegment    bool  // the last segmentJob did not fit
}

// retryDue reports whether it is time to measure again, and to retry writes that did not fit.
func (s *spaceState) retryDue(now time.Duration) bool { return s.level != DiskOK && now >= s.retryAt }

// reserve returns the free space that new appends must leave: for the log, for the next snapshot
// beside the last one, and for the appends that are already accepted.
func (n *Node) reserve() uint64 {
	return n.cfg.ReserveBytes + 2*n.snap.size + uint64(n.files.unwritten) + uint64(n.front.Load().AppendBytes)
}

// updateDiskLevel derives the level from the last measurement and from writes that did not fit.
func (n *Node) updateDiskLevel() {
	s := &n.space
	need := n.reserve()
	if s.level != DiskOK {
		need += need / 8 // hysteresis, so that the level does not change with every append
	}
	belowReserve := s.measured && s.free < need
	before := s.level
	switch {
	case n.log.full:
		s.level = DiskFull
	case s.noSegment && !s.segmentReady && s.logFree < int64(n.cfg.LogReserveBytes):
		s.level = DiskLow
	case belowReserve || s.noSegment || n.noSpaceForSnapshot():
		s.level = DiskTight
	default:
		s.level = DiskOK
	}
	if before == DiskOK && s.level != DiskOK {
		s.retryAt = n.now + n.cfg.SpaceRetry
	}
}

// noRoomFor returns why a request must be refused for lack of disk space, or "" if it need not be.
func (n *Node) noRoomFor(r *dlmv1.Request) string {
	grows := false
	switch r.GetOp().(type) {
	case *dlmv1.Request_Append:
		n.space.refresh(&n.files, n.now-n.cfg.SpaceRetry)
		n.updateDiskLevel()
		if n.space.level >= DiskTight {
			return fmt.Sprintf("the disk is nearly full: %d bytes are free, %d are reserved for renewals and releases",
				n.space.free, n.reserve())
		}
		return ""
	case *dlmv1.Request_Open, *dlmv1.Request_Acquire, *dlmv1.Request_SetLimits:
		grows = true
	}
	switch {
	case n.space.level == DiskFull:
		return "the disk is full, and the log has no space left"
	case n.space.level == DiskLow && grows:
		return "the disk is full: the log's remaining space is reserved for renewals and releases"
	}
	return ""
}

// refresh measures the free space again, unless the last measurement is newer than the given time.
func (s *spaceState) refresh(f *fileState, before time.Duration) {
	if s.measured && s.measuredAt <= before {
		s.measure(f)
	}
}

// measure starts a file task, unless one is coming anyway: each ends with a measurement.
func (s *spaceState) measure(f *fileState) {
	if !f.busy && !f.hasWork() && !s.measuring {
		s.measuring = true
		f.jobs = append(f.jobs, measureJob{})
	}
}

// SpaceInterval is how old the measurement of free space may become. Other programs fill disks too,
// so any Flush after that measures again, which writes nothing. NextTimer does not ask for it.
const SpaceInterval = 5 * time.Second

// watchSpace preallocates the log's next segment, and keeps the measurement of free space current.
func (n *Node) watchSpace(retry bool) {
	s := &n.space
	needsSegment := !s.segmentReady && !s.preparing && !n.stopped
	if needsSegment && (!s.noSegment || retry) {
		s.preparing = true
		n.files.jobs = append(n.files.jobs, &segmentJob{})
	}
	if retry {
		s.retryAt = n.now + n.cfg.SpaceRetry
		s.measure(&n.files)
	} else if !n.stopped {
		s.refresh(&n.files, n.now-SpaceInterval)
	}
}

// recordSpace records a file task's measurement. freedSpace says that the task deleted log segments.
func (n *Node) recordSpace(found wal.Space, freedSpace bool) {
	s := &n.space
	newSegment := found.Ready && !s.segmentReady
	s.measured, s.free, s.measuredAt = true, found.Free, n.now
	s.logFree, s.segmentReady = found.Log, found.Ready
	if n.log.full && (newSegment || freedSpace) { // the waiting batch may fit now
		s.retryAt = n.now
	}
	n.updateDiskLevel()
}

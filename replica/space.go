package replica

import (
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wal"
)

// DiskLevel says how much room the disk leaves. Whatever renews or gives back goes on as long as the log has room.
type DiskLevel int

const (
	// DiskOK: nothing is refused.
	DiskOK DiskLevel = iota
	// DiskTight: less than the reserve is free, or something did not fit: appends are refused.
	DiskTight
	// DiskLow: the log's next segment cannot be made, and the active one is nearly full: opens, acquires and new limits are
	// refused as well.
	DiskLow
	// DiskFull: a batch does not fit into the log. It waits for room, and everything else is refused.
	DiskFull
)

func (l DiskLevel) String() string {
	return [...]string{"ok", "tight", "low", "full"}[l]
}

// Disk is what a node knows of its disk.
type Disk struct {
	Level DiskLevel
	// Free is how many bytes the file system had left when it was last asked, Reserve how many of them are not for appends.
	Free, Reserve uint64
	// Log is how many bytes the log takes before it needs another segment.
	Log int64
	// Sync is how long a write to the log takes: the median of the latest ones, or a long one that is pending or has just ended. 0 = unknown.
	Sync time.Duration
}

// Disk returns what the node knows of its disk.
func (n *Node) Disk() Disk {
	return Disk{Level: n.space.level, Free: n.space.free, Reserve: n.reserve(), Log: n.space.log, Sync: n.log.syncTime(n.now)}
}

// spaceSide is what is known of the disk's room, and the rhythm in which what did not fit is tried again.
type spaceSide struct {
	level DiskLevel
	known bool
	free  uint64
	at    time.Duration // of the measurement
	log   int64
	ready bool // the log's next segment is made
	// preparing: a job that makes a part of it is queued or on its way. noRoom: it did not fit.
	preparing, noRoom bool
	measuring         bool          // a job that only measures is queued or on its way
	checkAt           time.Duration // when to look again, unless the level is DiskOK
}

// due says whether it is time to look again, and to try again what did not fit.
func (s *spaceSide) due(now time.Duration) bool { return s.level != DiskOK && now >= s.checkAt }

// reserve is the room that appends must leave: for a segment and more of log, for the next snapshot beside the last, and for
// what was promised already.
func (n *Node) reserve() uint64 {
	return n.cfg.ReserveBytes + 2*n.snap.size + uint64(n.files.unwritten) + uint64(n.front.Load().AppendBytes)
}

// assess sets the level.
func (n *Node) assess() {
	s := &n.space
	need := n.reserve()
	if s.level != DiskOK {
		need += need / 8 // so that it does not change with every append
	}
	before := s.level
	switch {
	case n.log.stuck:
		s.level = DiskFull
	case s.noRoom && !s.ready && s.log < int64(n.cfg.LogReserveBytes):
		s.level = DiskLow
	case s.noRoom || n.files.stuck || n.snap.needs > 0 || s.known && s.free < need:
		s.level = DiskTight
	default:
		s.level = DiskOK
	}
	if before == DiskOK && s.level != DiskOK {
		s.checkAt = n.now + n.cfg.SpaceRetry
	}
}

// noRoomFor is the refusal of a request for lack of room, if it is one.
func (n *Node) noRoomFor(r *dlmv1.Request) string {
	grows := false
	switch r.GetOp().(type) {
	case *dlmv1.Request_Append:
		n.space.refresh(&n.files, n.now-n.cfg.SpaceRetry)
		n.assess()
		if n.space.level >= DiskTight {
			return fmt.Sprintf("the disk is nearly full: %d bytes are free, %d are reserved for renewals and releases", n.space.free, n.reserve())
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

// refresh has the disk measured if that was last done before the given time.
func (s *spaceSide) refresh(f *fileSide, before time.Duration) {
	if s.known && s.at <= before {
		s.measure(f)
	}
}

// measure starts a file task, unless one is coming anyway: each ends with a measurement.
func (s *spaceSide) measure(f *fileSide) {
	if !f.busy && !f.wants() && !s.measuring {
		s.measuring = true
		f.jobs = append(f.jobs, measureJob{})
	}
}

// SpaceInterval is how old the measurement of free space may become. Other programs fill disks too,
// so any Flush after that measures again, which writes nothing. NextTimer does not ask for it.
const SpaceInterval = 5 * time.Second

// watchSpace has the log's next segment made ahead, and keeps the measurement of free space current.
func (n *Node) watchSpace(due bool) {
	s := &n.space
	if !s.ready && !s.preparing && !n.stopped && (!s.noRoom || due) {
		s.preparing = true
		n.files.jobs = append(n.files.jobs, &segmentJob{})
	}
	if due {
		s.checkAt = n.now + n.cfg.SpaceRetry
		s.measure(&n.files)
	} else if !n.stopped {
		s.refresh(&n.files, n.now-SpaceInterval)
	}
}

// spaceFound takes the measurement that a file task ends with. gaveRoom: the task removed files of the log.
func (n *Node) spaceFound(found wal.Space, gaveRoom bool) {
	s := &n.space
	made := found.Ready && !s.ready
	s.known, s.free, s.at = true, found.Free, n.now
	s.log, s.ready = found.Log, found.Ready
	if (made || gaveRoom) && n.log.stuck { // a segment that was ready before did not help
		s.checkAt = n.now
	}
	n.assess()
}

package replica

import (
	"time"

	"dlm/wal"
)

// Config.SnapshotBytes bounds the work of a replay, but a restart also reads the log, in which each
// small entry takes a whole sector. So with Config.ShortLogBytes, snapshots come early while they
// are cheap. They shorten only the log on disk: members keep their entries in memory all the same.

// logPerSnapshot is how many times its own cost an early snapshot must remove from the log.
const logPerSnapshot = 16

// earlySnapshotDue reports whether the log on disk has outgrown the state that it describes.
func (n *Node) earlySnapshotDue() bool {
	s := &n.snap
	onDisk := s.since.onDisk()
	if n.cfg.ShortLogBytes == 0 || onDisk < n.cfg.ShortLogBytes {
		return false
	}
	// The time of the last snapshot may include a long wait for a quorum.
	rested := n.rested(s.began) || n.now >= s.began+s.took+time.Minute
	return rested && onDisk >= logPerSnapshot*n.snapshotCost()
}

// snapshotCost estimates the bytes that a snapshot writes. A snapshot writes the lock table, and syncs
// each data file that is open for writing. The estimate is the larger of the two, and so at least half
// of their sum.
func (n *Node) snapshotCost() uint64 {
	files, _ := n.core.FileTotals()
	synced := min(uint64(files), n.snap.since.appends, wal.DefaultOpenFiles)
	return max(n.snap.size, synced*wal.FileBytes)
}

// retention decides which applied entries stay in memory for lagging members. It divides the log into
// intervals of about Config.SnapshotBytes, as snapshots would if none came early. The last complete
// interval and the present one stay in memory.
type retention struct {
	expired uint64 // the index at which the last complete interval began
	began   uint64 // the index at which the present one began
	beganAt time.Duration
	replay  uint64 // the size of the present one
}

// retain counts the entry that was just applied.
func (n *Node) retain(size logSize) {
	r := &n.retention
	r.replay += size.replay
	enough := n.cfg.SnapshotBytes
	if n.now >= r.beganAt+n.cfg.CompareEvery {
		enough /= 4
	}
	if n.checkpoints.Downloading(n.now) {
		// After its download, a member gets a whole interval to fetch the entries since the snapshot.
		r.expired, r.began = min(r.expired, n.snap.index), min(r.began, n.snap.index)
		enough = n.overlongLog()
	}
	if r.replay >= enough {
		*r = retention{expired: r.began, began: n.applied, beganAt: n.now}
	}
}

// compactExpired drops the entries from memory that are neither retained nor follow the
// second-newest snapshot.
func (n *Node) compactExpired() {
	index := min(n.retention.expired, n.snap.previous)
	if n.cfg.ShortLogBytes > 0 && index > n.compacted {
		n.compact(index)
	}
}

// checkpointsPerInterval returns how many checkpoints there can be in Config.SnapshotBytes of log.
func (c Config) checkpointsPerInterval() int {
	if c.ShortLogBytes == 0 {
		return 1
	}
	entries := c.SnapshotBytes / entryOverhead
	return int(max(entries*uint64(wal.EntryRoom(0))/c.ShortLogBytes, 1))
}

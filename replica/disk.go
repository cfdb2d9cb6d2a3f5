package replica

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/capacity"
	"dlm/replica/internal/space"
)

// DiskLevel says how short of space the disk is. Renewals and releases are accepted as long as the
// log has space.
type DiskLevel int

const (
	// DiskOK: nothing is refused.
	DiskOK = DiskLevel(space.OK)
	// DiskTight: less than the reserve (Disk.Reserve) is free, or a write did not fit. Appends are
	// refused. If only inodes are short, appends to existing files are still accepted.
	DiskTight = DiskLevel(space.Tight)
	// DiskLow: the log's next segment does not fit, and the active one is nearly full. Opens,
	// acquires and new limits are refused as well.
	DiskLow = DiskLevel(space.Low)
	// DiskFull: a batch does not fit in the log, or the files that the member has missed do not fit.
	// It waits for space, and all requests are refused.
	DiskFull = DiskLevel(space.Full)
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
	// LacksInodes says that the level is above DiskOK for lack of inodes.
	LacksInodes bool
	// Log is how many bytes the log can take before it needs another segment.
	Log int64
	// Sync is how long a write to the log takes: the median of the latest writes, or the duration
	// of a long one that is running or has just ended. 0 = unknown.
	Sync time.Duration
}

// SpaceInterval is how old the measurement of free space may become. Other programs fill disks too,
// so the first Flush after this time measures again. Measuring writes nothing, and NextTimer schedules
// no Flush for it.
const SpaceInterval = space.Interval

// Disk returns the state of the node's disk.
func (n *Node) Disk() Disk {
	s := n.space.Status()
	return Disk{
		Level: DiskLevel(s.Level), Free: s.Free, Reserve: n.space.Reserve(n.demand()).Bytes,
		LacksInodes: s.LacksInodes, Log: s.LogFree, Sync: n.log.syncTime(n.now),
	}
}

// demand returns what the node's other parts need of the disk now.
func (n *Node) demand() space.Demand {
	load := n.front.Load()
	return space.Demand{
		Now:           n.now,
		Pending:       capacity.InLogAndFiles(load.AppendBytes, load.NewFiles),
		SnapshotBytes: n.snap.size,
		HasPeers:      n.hasPeers,
		LogFull:       n.log.full,
		DownloadFull:  n.download.LacksSpace(),
		SnapshotFull:  n.noSpaceForSnapshot(),
	}
}

// admitForSpace returns why a request must be refused for lack of disk space, or REASON_OK.
func (n *Node) admitForSpace(r *dlmv1.Request) (dlmv1.Reason, string) {
	op, isAppend := r.GetOp().(*dlmv1.Request_Append)
	if !isAppend {
		reason, detail := n.space.Admit(r)
		if reason != dlmv1.Reason_REASON_OK && n.core.RepeatsGrant(r) {
			return n.space.AdmitRepeatedGrant()
		}
		return reason, detail
	}
	cluster := space.Cluster{Self: n.cfg.MemberID, Conf: n.members.conf, Responds: n.detector.Healthy}
	cluster.Unhealthy = func() (ids []uint64) {
		n.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			if !n.isHealthy(id, pr) {
				ids = append(ids, id)
			}
		})
		return ids
	}
	cluster.Report = func(id uint64) *dlmv1.PeerReport {
		if id == n.cfg.MemberID {
			return n.newReport()
		}
		return n.members.reports.received[id].PeerReport
	}
	_, exists := n.core.File(op.Append.GetFile())
	return n.space.AdmitAppend(n.demand(), cluster, !exists)
}

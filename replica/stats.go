package replica

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Stats is what a node can say of itself at one moment, for metrics. Counters begin at the start of the process.
type Stats struct {
	Leading bool
	Applied uint64
	// Table is the lock table's status: sessions, locks, waiters, files, the last token.
	Table *dlmv1.Status
	// Connections that are open now, and requests and reads that are being dealt with (places in locks' queues aside).
	Connections, Pending int
	// UnwrittenBytes are bytes of applied appends that are not yet in their files.
	UnwrittenBytes int
	Disk           Disk
	Answers        Answers
	// QuotaRefusals are the "overloaded" answers that a quota of requests caused.
	QuotaRefusals uint64
	// Snapshots saved, the position of the last one, and how long it took from its beginning until it was durable.
	Snapshots, SnapshotIndex uint64
	SnapshotTook             time.Duration
	// RepairedBlocks were corrupt in data files and fetched from other members. FailedRepairs found no intact copy.
	RepairedBlocks, FailedRepairs uint64
	// Members of the group as this one knows it, and those that have a vote.
	Members, Voters int
	// Silent is how many of them do not work as far as the leader knows; 0 on all others.
	Silent int
	// Disputed is how many of them have a lock table that differs from another's, while no majority says whose is right; 0 on all but the leader.
	Disputed int
	// Leader: this member knows who leads. CaughtUp: it also has what that one had a moment ago, of which it lacks Lag entries.
	Leader, CaughtUp bool
	Lag              uint64
}

// Stats takes stock. It costs a few hundred bytes and changes nothing.
func (n *Node) Stats() Stats {
	conf, load := n.members.conf, n.front.Load()
	s := Stats{
		Leading: n.leading, Applied: n.applied,
		Table:       n.core.Read(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetStatus(),
		Connections: load.Connections, Pending: load.Requests + load.Reads,
		UnwrittenBytes: n.files.unwritten, Disk: n.Disk(), Answers: n.front.Answers(), QuotaRefusals: n.front.QuotaRefusals(),
		RepairedBlocks: n.files.repairs.Repaired, FailedRepairs: n.files.repairs.Failed,
		Snapshots: n.snap.count, SnapshotIndex: n.snap.index, SnapshotTook: n.snap.took,
		Members: len(conf.GetVoters()) + len(conf.GetLearners()), Voters: len(conf.GetVoters()),
		Leader: n.Leader() != 0, CaughtUp: n.CaughtUp(), Disputed: len(n.disputed()),
	}
	if n.leading {
		s.Silent = s.Members - n.placementView().CountHealthy(slices.Concat(conf.GetVoters(), conf.GetLearners()))
	} else {
		s.Lag = n.members.reports.told - min(n.members.reports.told, n.applied)
	}
	return s
}

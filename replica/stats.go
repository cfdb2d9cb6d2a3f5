package replica

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Stats is a node's current state, for metrics. Counters begin at the start of the process.
type Stats struct {
	Leading bool
	Applied uint64
	// Term is the current Raft term, even if no entry of it has been applied.
	Term uint64
	// Table is the lock table's status: sessions, locks, waiters, files, the last token.
	Table *dlmv1.Status
	// Connections counts the open connections. Pending counts the requests and reads without a
	// response, except acquires in lock queues.
	Connections, Pending int
	// UnwrittenBytes is the size of the applied appends that are not in their files yet.
	UnwrittenBytes int
	Disk           Disk
	Answers        Answers
	// QuotaRefusals counts the "overloaded" responses that a request quota caused.
	QuotaRefusals uint64
	// TokenRefusals counts the "overloaded" responses to requests whose JWT the server does not accept
	// at present.
	TokenRefusals uint64
	// Snapshots counts the saved snapshots, and SnapshotIndex is the index of the last one.
	Snapshots, SnapshotIndex uint64
	// SnapshotTook is the time from the last snapshot's beginning until it was durable.
	SnapshotTook time.Duration
	// RepairedBlocks counts the corrupt file blocks that were replaced with another member's copy.
	// FailedRepairs counts the repairs that found no intact copy.
	RepairedBlocks, FailedRepairs uint64
	// Members and Voters count the members in this node's configuration.
	Members, Voters int
	// Silent counts the members that are not healthy. It is 0 except on the leader.
	Silent int
	// Disputed counts the members whose lock tables differ while no quorum agrees on one. It is 0
	// except on the leader.
	Disputed int
	// Leader says that this member knows the leader. CaughtUp says that it leads, or that the leader
	// considers it healthy.
	Leader, CaughtUp bool
	// Lag is how many entries this member is behind the applied index that the leader last reported.
	Lag uint64
	// Stalled is how long this leader has been unable to commit. It is 0 for the first few seconds.
	Stalled time.Duration
}

// Stats returns the node's current state. It allocates a few hundred bytes, and changes nothing.
func (n *Node) Stats() Stats {
	repaired, failedRepairs := n.files.RepairCounts()
	conf, load := n.members.conf, n.front.Load()
	status := &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}
	s := Stats{
		Leading:        n.leading,
		Applied:        n.applied,
		Term:           n.rn.BasicStatus().GetTerm(),
		Table:          n.core.Read(status).GetStatus(),
		Connections:    load.Connections,
		Pending:        load.Requests + load.Reads,
		UnwrittenBytes: n.files.Backlog().Bytes,
		Disk:           n.Disk(),
		Answers:        n.front.Answers(),
		QuotaRefusals:  n.front.QuotaRefusals(),
		TokenRefusals:  n.front.TokenRefusals(),
		Snapshots:      n.snap.count,
		SnapshotIndex:  n.snap.index,
		SnapshotTook:   n.snap.took,
		RepairedBlocks: repaired,
		FailedRepairs:  failedRepairs,
		Members:        len(conf.GetVoters()) + len(conf.GetLearners()),
		Voters:         len(conf.GetVoters()),
		Disputed:       len(n.disputed()),
		Leader:         n.Leader() != 0,
		CaughtUp:       n.CaughtUp(),
		Stalled:        n.Stalled(),
	}
	if n.leading {
		s.Silent = s.Members - n.placementView().CountHealthy(slices.Concat(conf.GetVoters(), conf.GetLearners()))
	} else {
		s.Lag = max(n.members.reports.leaderIndex, n.applied) - n.applied
	}
	return s
}

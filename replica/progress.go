package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// This file connects Raft to placement.Monitor, which decides when a leader should give up
// leadership. Package commitprobe describes the probes that it asks for.

// watchProgress runs on the leader at every tick, and carries out the monitor's decisions.
func (n *Node) watchProgress() {
	if n.placementLog().NeedsEntry(n.now) {
		n.proposeStamp()
		n.processReady()
	}
	term, view, log := n.rn.BasicStatus().GetTerm(), n.placementView(), n.placementLog()
	log.Orphaned = n.largestProposalIsOrphaned()
	move := n.members.monitor.Tick(n.now, n.cfg.Tick, term, view, log)
	for _, r := range n.members.monitor.Probes(view, log) {
		n.probes.Launch(r, log.Applied, n.members.monitor.MovedInVain(n.now, view))
	}
	if move.To == 0 {
		return
	}
	if n.cfg.ObserveDiskMove != nil {
		n.cfg.ObserveDiskMove(move.To, string(move.Reason))
	}
	if move.Reason != placement.Blocked {
		n.transferLeader(move.To)
		return
	}
	// A transfer would wait for the successor to get the whole log, so start its election directly.
	// This member has the longest log, and must stay out of any further election or it would win.
	n.sendRaft(&raftpb.Message{
		Type: raftpb.MessageType_MsgTimeoutNow.Enum(), From: new(n.cfg.MemberID), To: new(move.To), Term: new(term),
	})
	n.detector.Abstain(n.now)
}

// placementLog describes the leader's log for the monitor.
func (n *Node) placementLog() placement.Log {
	l, bytes := &n.log, 0
	for _, p := range n.proposed.queue {
		bytes += p.bytes
	}
	return placement.Log{
		Latency: &l.latency, Last: l.last, Applied: n.applied, Bytes: min(bytes, maxAppendMessage),
		Busy: l.busy, Begun: l.startedAt, Full: l.full,
		Delay: n.front.Delay(), Starved: n.usage.StarvedFor(),
	}
}

// largestProposalIsOrphaned reports whether most bytes of the largest uncommitted batch are from
// clients that have disconnected.
func (n *Node) largestProposalIsOrphaned() bool {
	var largest proposal
	for _, p := range n.proposed.queue {
		if p.bytes > largest.bytes {
			largest = p
		}
	}
	return 2*n.front.OrphanedBytes(largest.requests) > largest.bytes
}

func (n *Node) sendProbe(to uint64, bulk bool, p *dlmv1.PeerProbe) {
	n.queueFrame(PeerFrame{To: to, Bulk: bulk}, &dlmv1.PeerMessage{Probe: p})
}

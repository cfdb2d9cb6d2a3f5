package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// This file connects Raft to placement.Monitor, which decides when a leader should give up
// leadership.

// probeBytes exceeds a jumbo frame, so a path that drops large packets drops probes too. It also
// exceeds MaxControlBytes, so probes share a connection with entries.
const probeBytes = 16 << 10

// watchProgress runs on the leader at every tick, and carries out the monitor's decisions.
func (n *Node) watchProgress() {
	if n.placementLog().NeedsEntry(n.now) {
		n.proposeStamp()
		n.processReady()
	}
	term, view, log := n.rn.BasicStatus().GetTerm(), n.placementView(), n.placementLog()
	move := n.members.monitor.Tick(n.now, n.cfg.Tick, term, view, log)
	for _, r := range n.members.monitor.Probes(view, log) {
		route := []uint64{r.Candidate, r.Witness, r.Candidate, n.cfg.MemberID}
		probe := &dlmv1.PeerProbe{Applied: log.Applied, Route: route, Repeated: n.members.monitor.MovedInVain(n.now, view)}
		n.sendTo(r.Candidate, &dlmv1.PeerMessage{Probe: probe})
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

// forwardProbe takes a stalled leader's probe one hop further, if this member could write an entry.
func (n *Node) forwardProbe(p *dlmv1.PeerProbe) {
	p.Hops++
	route := p.GetRoute()
	switch {
	case len(route) < 2:
	case p.Hops >= uint64(len(route)):
		if p.GetRepeated() && n.members.monitor.HasMoved() {
			return // both copies of a probe may return
		}
		n.members.monitor.Returned(p.GetApplied(), placement.Route{Candidate: route[0], Witness: route[1]})
	case !n.mayCampaign():
	case p.Hops == 1: // the hop that the candidate's entries would take
		if p.GetRepeated() {
			p.CandidateLast, p.CandidateTerm = n.lastDurableEntry()
		}
		p.Padding = make([]byte, probeBytes)
		n.sendTo(route[p.Hops], &dlmv1.PeerMessage{Probe: p})
	case p.Hops == 2 && p.GetCandidateLast() != 0 && n.hasNewerLog(p.GetCandidateLast(), p.GetCandidateTerm()):
		n.probeAsWinner(p)
	default:
		p.Padding = nil
		n.sendTo(route[p.Hops], &dlmv1.PeerMessage{Probe: p})
	}
}

// probeAsWinner forwards a probe from a witness that would win the election instead of the candidate.
// Its messages imitate its first appends as leader. Larger ones could prevent a move that would help.
func (n *Node) probeAsWinner(p *dlmv1.PeerProbe) {
	candidate, leader := p.Route[p.Hops], p.Route[len(p.Route)-1]
	p.Padding = make([]byte, n.bytesMissingFrom(p.GetCandidateLast()))
	n.queueFrame(PeerFrame{To: candidate, Bulk: true}, &dlmv1.PeerMessage{Probe: p})

	// The leader may complete the quorum too. This copy comes back, and then follows the original.
	p.Padding = nil
	p.Route = slices.Insert(p.Route, int(p.Hops), leader, n.cfg.MemberID)
	n.queueFrame(PeerFrame{To: leader, Bulk: true}, &dlmv1.PeerMessage{Probe: p})
}

// bytesMissingFrom returns how much an older log with the given last index certainly lacks, up to probeBytes.
func (n *Node) bytesMissingFrom(index uint64) int {
	last, _ := n.lastDurableEntry()
	entries, err := n.storage.Entries(min(index+1, last), last+1, maxAppendMessage)
	if err != nil {
		return probeBytes // it needs a snapshot
	}
	bytes := 0
	for _, e := range entries {
		bytes += len(e.GetData())
	}
	return min(bytes, probeBytes)
}

// hasNewerLog reports whether this member would refuse to vote for a log that ends with the given entry.
func (n *Node) hasNewerLog(index, term uint64) bool {
	ownIndex, ownTerm := n.lastDurableEntry()
	return ownTerm > term || (ownTerm == term && ownIndex > index)
}

func (n *Node) lastDurableEntry() (index, term uint64) {
	// Neither call can fail: the storage is in memory, and compaction keeps the last entry's term.
	index, _ = n.storage.LastIndex()
	term, _ = n.storage.Term(index)
	return index, term
}

package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/failure"
)

// This file connects Raft to package failure, which decides when a leader has failed and when to
// campaign.

// earlyPreVote is a pre-vote request that Raft ignored because this member still followed a leader.
// Members notice a failure at slightly different times, and the first one should not have to ask again.
type earlyPreVote struct {
	request *raftpb.Message
	at      time.Duration
}

// PeerLost reports that another member's process has exited: its connection was closed, and the
// next one refused. A member that is merely silent is not reported. If it was the leader, the
// election begins at once. stepPeer also calls PeerLost for a leader that has stepped down.
func (n *Node) PeerLost(now time.Duration, id uint64) {
	n.observeClock(now)
	if n.err != nil || !n.hasPeers || id == n.cfg.MemberID {
		return
	}
	if n.detector.Lost(now, id, n.rn.BasicStatus().GetTerm()) {
		n.suspectLeader()
	}
}

// tickElections advances the timeouts by one tick.
func (n *Node) tickElections() {
	if st := n.rn.BasicStatus(); st.RaftState == raft.StateLeader {
		if n.detector.RaftTickDue(n.now, st.LeadTransferee != 0) {
			n.rn.Tick()
		} else {
			// Raft's ticks are slowed down to stretch its timeouts, but heartbeats keep their
			// interval. Raft accepts this message only from a local sender.
			_ = n.rn.Step(&raftpb.Message{Type: raftpb.MessageType_MsgBeat.Enum(), From: new(raft.LocalApplyThread)})
		}
	}
	if n.detector.Tick() {
		n.suspectLeader()
	}
	for _, id := range n.detector.Pings(n.now) {
		n.sendTo(id, &dlmv1.PeerMessage{Ping: uint64(n.now - n.detector.Origin())})
	}
}

func (n *Node) answerPing(from, ping uint64) {
	n.sendTo(from, &dlmv1.PeerMessage{Pong: &dlmv1.PeerPong{
		Ping: ping, SyncNanos: uint64(n.detector.SyncTime()), DelayNanos: uint64(n.excusedDelay()),
		WaitNanos: uint64(n.usage.Wait()), Connections: uint64(n.connectionsToReserve()),
		LogIdle: n.logIdle(),
	}})
}

// suspectLeader treats the leader as failed, and answers the recent pre-votes that Raft has
// ignored.
func (n *Node) suspectLeader() {
	if leader := n.Leader(); leader != raft.None && leader != n.detector.Leader() {
		return // Raft has a new leader; the detector learns that with the next Ready
	}
	n.forgetLeader()
	n.processReady()
	early := n.peers.early
	n.peers.early = nil
	for _, e := range early {
		if n.now < e.at+failure.ElectionTicks*n.cfg.Tick {
			n.stepPeer(e.request)
		}
	}
}

func (n *Node) forgetLeader() {
	_ = n.rn.ForgetLeader() // it cannot fail on a follower, and only followers have a leader to forget
}

// leaderChanged tells the failure detector of Raft's new leader. It must be called before stopLeading.
// If a leader is starved of CPU time, its followers may time out before it transfers leadership. It has
// the longest log and would win the next election, so it does not campaign for a while.
func (n *Node) leaderChanged(leader uint64) {
	n.detector.LeaderChanged(n.now, leader)
	if n.leadsStarved() {
		n.detector.LetOthersWin(n.now)
	}
}

// campaign starts an election if it is this member's turn.
func (n *Node) campaign() {
	if n.countPreVotes() { // the wait for a rival candidate's response has expired
		n.processReady()
	}
	if !n.hasPeers || !n.detector.CampaignDue(n.now) || !n.mayCampaign() {
		return
	}
	if err := n.rn.Campaign(); err != nil {
		n.fail(err)
	}
	n.detector.Campaigned(n.now)
	n.processReady()
}

// mayCampaign reports whether this member is fit to lead: it is not stopping, its disk works, and
// it is not still writing a vote.
func (n *Node) mayCampaign() bool {
	return !n.stopped && !n.log.stalled(n.now, failure.ElectionTicks*n.cfg.Tick) && !n.writesVote()
}

// writesVote reports whether a vote of this member has yet to reach the disk.
func (n *Node) writesVote() bool {
	hasVote := func(m *raftpb.Message) bool { return slices.ContainsFunc(m.GetResponses(), isVote) }
	return slices.ContainsFunc(n.log.inFlight, hasVote) || slices.ContainsFunc(n.log.appends, hasVote)
}

// logIdle reports whether nothing waits for the log's disk, not even inside Raft. A pre-vote is not
// written, but its response waits for earlier writes.
func (n *Node) logIdle() bool {
	return len(n.log.inFlight) == 0 && len(n.log.appends) == 0 && !n.rn.HasReady()
}

func isVote(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MessageType_MsgVoteResp && !m.GetReject()
}

// stepPeer passes another member's message to Raft, unless that would split the votes.
func (n *Node) stepPeer(m *raftpb.Message) {
	switch from := m.GetFrom(); m.GetType() {
	case raftpb.MessageType_MsgPreVote:
		if n.showsResignation(m) {
			n.PeerLost(n.now, from) // its delayed appends must not make it the leader again
		}
		if n.rn.BasicStatus().Lead != raft.None {
			others := slices.DeleteFunc(n.peers.early, func(e earlyPreVote) bool { return e.request.GetFrom() == from })
			n.peers.early = append(others, earlyPreVote{m, n.now})
		} else if m.GetIndex() == n.log.last && n.detector.Prevails(n.now, from, m.GetTerm()) {
			return
		}
		defer n.processReady() // a granted pre-vote must take effect before the next message
	case raftpb.MessageType_MsgPreVoteResp:
		n.detector.PreVoteAnswered(from)
		defer n.countPreVotes()
		if !m.GetReject() {
			n.peers.preVotes = append(n.peers.preVotes, m)
			return
		}
	case raftpb.MessageType_MsgTimeoutNow:
		n.processReady() // Raft drops it if a committed membership change has not been applied
	}
	_ = n.rn.Step(m) // an error says that the message was dropped
}

// showsResignation reports whether a request for pre-votes comes from the leader that this member
// follows, which has therefore stepped down or restarted. A delayed request from before that leader's
// election does not count: its term is at most the current one.
func (n *Node) showsResignation(preVote *raftpb.Message) bool {
	st := n.rn.BasicStatus()
	return preVote.GetFrom() == st.Lead && preVote.GetTerm() > st.GetTerm()
}

// countPreVotes passes the granted pre-votes to Raft and reports whether it did. It holds them back
// while this member awaits the response of a rival candidate, and drops them if it has yielded to one.
func (n *Node) countPreVotes() bool {
	granted := n.peers.preVotes
	if len(granted) == 0 || n.detector.AwaitsRival(n.now) {
		return false
	}
	n.peers.preVotes = nil
	if n.detector.Withdrawn() {
		return false
	}
	for _, m := range granted {
		_ = n.rn.Step(m) // an error says that the message was dropped
	}
	return true
}

func kindOf(m *raftpb.Message) failure.Message {
	switch m.GetType() {
	case raftpb.MessageType_MsgHeartbeat:
		return failure.Heartbeat
	case raftpb.MessageType_MsgApp:
		return failure.Append
	}
	return failure.Other
}

// noteVote tells the failure detector when this member votes, or answers another's pre-vote.
func (n *Node) noteVote(r *raftpb.Message) {
	switch {
	case isVote(r):
		n.detector.Voted(n.now, r.GetTo())
	case r.GetType() != raftpb.MessageType_MsgPreVoteResp || r.GetTo() == n.cfg.MemberID:
	case r.GetReject():
		n.detector.RejectedPreVote(n.now)
	default:
		n.detector.GrantedPreVote(n.now, r.GetTo(), r.GetTerm())
	}
}

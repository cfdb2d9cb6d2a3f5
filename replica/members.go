package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/placement"
	"dlm/wal"
)

// ErrRemoved is wrapped by Effects.Err of a node that was removed from its group.
var ErrRemoved = errors.New("replica: this server was removed from its cluster")

// memberSide is who belongs to the group. Raft has the ids and their roles, the lock table the names and addresses; one entry of the log
// changes both.
type memberSide struct {
	conf     *raftpb.ConfState
	changing bool                     // an entry that changes it is on its way
	joining  map[uint64]*dlmv1.Member // servers that have asked to be let in
	leaving  map[uint64]bool          // members that an operator wants out
	askAt    time.Duration            // when this node asks again to be let in
	lookAt   time.Duration            // when the leader thinks again about who should be a member
	came     map[uint64]time.Duration // when this leader has let newcomers in
	reports  reports
	former   formerSide
	starts   starts

	readiness readiness
	lag       placement.Lag
	monitor   placement.Monitor
	resignsBy time.Duration // until then an operator is waiting for another leader

	term    uint64        // in which this node led last
	led     time.Duration // since when
	ledTick uint64        // and since which tick
}

// joinEvery is how often a server asks that wants to become a member.
const joinEvery = 300 * time.Millisecond

// returning is how long a member may be silent that is expected back: a restart takes less.
const returning = 10 * time.Second

// arriving is how long a member may be silent that has just come, or whose leader has.
const arriving = 2 * reportEvery

// removedKept is how many former members are remembered.
const removedKept = 1000

// BlankSnapshot is what a server begins with that joins a group: nothing. It has no voter, so it never stands for election, and a log position
// from which no leader can send it entries, so it pulls a snapshot first.
func BlankSnapshot(cluster [16]byte) (wal.Snapshot, error) {
	c, err := core.New(core.Config{ClusterID: cluster})
	if err != nil {
		return wal.Snapshot{}, err
	}
	return wal.Snapshot{Data: c.Snapshot()}, nil
}

// alone says whether the member is the only voter: what it has on its disk is committed.
func alone(conf *raftpb.ConfState, id uint64) bool {
	return slices.Equal(conf.GetVoters(), []uint64{id}) && len(conf.GetVotersOutgoing()) == 0
}

// committedAlone is the position up to which a log is committed because its only voter has it. That matters for changes of the members: the
// new ones may have elected a leader since, which a member that does not know of them would not ask. The rest of the log needs no such care.
func committedAlone(conf *raftpb.ConfState, id uint64, entries []*raftpb.Entry) (uint64, error) {
	commit := uint64(0)
	if !alone(conf, id) {
		return 0, nil
	}
	for _, e := range entries {
		if e.GetType() != raftpb.EntryType_EntryConfChangeV2 {
			continue
		}
		change, err := changeOf(e)
		if err != nil {
			return 0, err
		}
		commit = e.GetIndex()
		for _, c := range change.GetChanges() {
			if c.GetType() == raftpb.ConfChangeType_ConfChangeAddNode && c.GetNodeId() != id {
				return commit, nil
			}
		}
	}
	return commit, nil
}

// setConf takes the members as raft has them.
func (n *Node) setConf(conf *raftpb.ConfState) {
	m := &n.members
	m.conf = conf
	n.detector.SetVoters(conf.GetVoters(), conf.GetVotersOutgoing())
	m.former.out = m.former.out || n.wasMember(n.cfg.MemberID) // it may be started again
	several := !alone(conf, n.cfg.MemberID) || len(conf.GetLearners()) > 0
	if several && !n.peers.several {
		n.peers.tickAt = n.now + n.cfg.Tick
		m.lag = placement.Lag{Due: n.log.last}
	}
	n.peers.several = several
}

// isMember says whether raft knows the id in any role.
func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetLearners(), id) ||
		slices.Contains(conf.GetVotersOutgoing(), id) || slices.Contains(conf.GetLearnersNext(), id)
}

// changed applies the part of an entry that concerns the members.
func (n *Node) changed(e *raftpb.Entry) {
	change, err := changeOf(e)
	if err != nil {
		n.fail(err)
		return
	}
	was, led := isMember(n.members.conf, n.cfg.MemberID), n.rn.BasicStatus().RaftState == raft.StateLeader
	n.setConf(n.rn.ApplyConfChange(change))
	n.members.changing = false
	for _, id := range sortedKeys(n.members.joining) {
		if isMember(n.members.conf, id) {
			delete(n.members.joining, id)
			n.members.came[id] = n.now
		}
	}
	for _, id := range sortedKeys(n.members.leaving) {
		if !isMember(n.members.conf, id) {
			delete(n.members.leaving, id)
		}
	}
	for _, id := range sortedKeys(n.members.came) {
		if n.now > n.members.came[id]+arriving {
			delete(n.members.came, id)
		}
	}
	for _, id := range sortedKeys(n.members.reports.heard) {
		if !isMember(n.members.conf, id) {
			delete(n.members.reports.heard, id)
		}
	}
	for _, id := range sortedKeys(n.members.starts.seen) {
		if n.wasMember(id) { // who is none yet may become one by an entry that is in the log already
			delete(n.members.starts.seen, id)
		}
	}
	n.members.former.change = e.GetIndex()
	n.members.former.out = n.members.former.out || was && !isMember(n.members.conf, n.cfg.MemberID)
	if n.members.former.out && led { // it hands over first, so this is rare; now it only tells the others, as raft's leader, that the change is over
		n.followed()
	}
}

// leadAlone has the only voter stand for election: nobody else could be leading. Raft refuses it as long as a change of the members is
// committed and not applied.
func (n *Node) leadAlone() {
	if n.leading || n.err != nil || !alone(n.members.conf, n.cfg.MemberID) || n.rn.BasicStatus().RaftState != raft.StateFollower {
		return
	}
	if err := n.rn.Campaign(); err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
	}
	n.pump()
}

// joinGroup asks to be let in, as long as the node is no member. A member reports to the leader.
func (n *Node) joinGroup() {
	n.announceMembers()
	n.report()
	n.stillThere()
	if n.cfg.Join == nil || n.now < n.members.askAt || isMember(n.members.conf, n.cfg.MemberID) {
		return
	}
	n.members.askAt = n.now + joinEvery
	n.tell(0, &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: n.cfg.Join}})
}

// letIn notes a server that wants to become a member. Whom it has asked may follow: then that one passes it on to the leader.
func (n *Node) letIn(from uint64, m *dlmv1.Member) {
	id, lead := m.GetId(), n.rn.BasicStatus().Lead
	switch {
	case n.leading:
		if (id == from || isMember(n.members.conf, from)) && !isMember(n.members.conf, id) && !n.wasMember(id) {
			n.members.joining[id] = m
		}
	case id == from && lead != 0 && lead != n.cfg.MemberID:
		if n.members.starts.seen[lead] == 0 {
			m.Start = 0 // its program may not know what that is, and would log it
		}
		n.tell(lead, &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: m}})
	}
}

// Members are the group as raft has it. The caller must not change it.
func (n *Node) Members() *raftpb.ConfState { return n.members.conf }

// placementView describes the cluster as the leader sees it now.
func (n *Node) placementView() *placement.View {
	m, st := &n.members, n.rn.BasicStatus()
	s := &placement.View{
		Self: n.cfg.MemberID, Voters: m.conf.GetVoters(), Learners: m.conf.GetLearners(), Healthy: map[uint64]bool{}, Leaving: m.leaving,
		CatchingUp: map[uint64]bool{}, SilentTicks: map[uint64]uint64{}, Away: map[uint64]bool{},
		Outgoing: m.conf.GetVotersOutgoing(), Peers: map[uint64]placement.Peer{}, Resigning: n.now < m.resignsBy,
		Service: m.monitor.Service(st.GetTerm()), Transferring: st.LeadTransferee != 0,
	}
	// Members report once a second. A new leader has not heard all of them yet.
	s.Early = n.now < m.led+arriving
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		// The one definition of health. A member that has acknowledged nothing may have no state at all.
		caughtUp := pr.State == tracker.StateReplicate && pr.Match >= max(m.lag.Due, 1)
		s.Healthy[id] = id == s.Self || n.detector.Healthy(id) && caughtUp
		s.SilentTicks[id] = placement.Unheard
		if ticks, heard := n.detector.SilentTicks(id, m.ledTick); heard {
			s.SilentTicks[id] = ticks
		}
		if silent := min(s.SilentTicks[id], n.detector.Ticks()-m.ledTick); !s.Healthy[id] && time.Duration(silent)*n.cfg.Tick < returning {
			s.Away[id] = true
		}
		r, heard := m.reports.heard[id]
		peer := placement.Peer{Responds: n.detector.Healthy(id), Match: pr.Match, RoundTrip: n.detector.RoundTrip(id)}
		if id == s.Self {
			peer.Disk = placement.Disk{Level: uint64(n.space.level), Sync: n.log.syncTime(n.now)}
		} else if heard && n.now < r.at+arriving {
			peer.Disk = placement.Disk{Level: r.GetDiskLevel(), Sync: time.Duration(r.GetSyncNanos())}
			peer.Cooldown = time.Duration(r.GetCooldownNanos())
		}
		s.Peers[id] = peer
		came, here := m.came[id]
		s.CatchingUp[id] = pr.IsLearner && !s.Healthy[id] && (s.Early || n.detector.Healthy(id) || heard && n.now < r.at+arriving || here && n.now < came+arriving)
	})
	for _, member := range n.core.Members().GetMembers() {
		s.Members = append(s.Members, placement.Member{ID: member.GetId(), Name: member.GetName(), Address: member.GetAddress()})
	}
	s.Joining, s.Replaced = sortedKeys(m.joining), s.Replacements()
	return s
}

// changeMembers proposes the next change of the group, if one is due. It takes its turn like a batch, and one is on its way at a time.
func (n *Node) changeMembers() {
	m := &n.members
	if n.leading && m.term != n.term {
		m.term, m.led, m.ledTick, m.resignsBy = n.term, n.now, n.detector.Ticks(), 0
	}
	if !n.leading || n.err != nil || n.stopped || m.changing || n.log.busy || len(n.log.appends) > 0 || n.proposalsWait() ||
		len(m.conf.GetVotersOutgoing()) > 0 || n.cfg.BatchVersion < core.Version2 || len(m.joining) == 0 && !n.peers.several && !n.roster().anyMoved() {
		return
	}
	if n.now < m.lookAt {
		return
	}
	m.lookAt = n.now + n.cfg.Tick
	s := n.placementView()
	if m.leaving[s.Self] {
		if s.MayLeave(s.Self) != nil {
			delete(m.leaving, s.Self) // others have left since, and now it has to stay: the operator is told so when he asks again
		} else if len(s.Voters) > 1 {
			n.transferLeader(s.Successor()) // who leads next does the rest, when the operator asks again
			return
		}
	}
	changes := s.NextChange()
	if len(changes) == 0 && (n.peers.several && n.roster().outdated() || n.roster().anyMoved()) {
		// Raft knows no change of an address. So it is told of a change that is none.
		changes = []*raftpb.ConfChangeSingle{placement.Change(raftpb.ConfChangeType_ConfChangeAddNode, n.cfg.MemberID)}
	}
	if len(changes) == 0 {
		return
	}
	stamp := n.lead.read(n.now)
	batch := n.newBatch(stamp)
	batch.Members = n.roster().after(changes)
	data, err := encodeEntry(batch)
	if err == nil {
		err = n.rn.ProposeConfChange(&raftpb.ConfChangeV2{Changes: changes, Context: data})
	}
	if err != nil {
		n.fail(fmt.Errorf("replica: the leader rejected its own membership change: %w", err))
		return
	}
	m.changing = true
	n.lead = clock{stamp: stamp, at: n.now}
}

// endChange ends a change of the group that raft has not ended. It does that when the leader has applied the change, but not while the lead is to go
// to another member; if nothing comes of that the next entry would do, and none comes before the end.
func (n *Node) endChange() {
	m := &n.members
	if !n.leading || n.err != nil || n.stopped || len(m.conf.GetVotersOutgoing()) == 0 || n.log.busy || len(n.log.appends) > 0 || n.now < m.lookAt ||
		n.rn.BasicStatus().LeadTransferee != 0 || n.placementView().Peers[n.cfg.MemberID].Match != n.applied { // its entry is on its way
		return
	}
	m.lookAt = n.now + n.cfg.Tick
	if err := n.rn.ProposeConfChange(&raftpb.ConfChangeV2{}); err != nil {
		n.fail(fmt.Errorf("replica: the leader could not complete a membership change: %w", err))
	}
}

package replica

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// How a follower finds out that its leader is gone, and what it does then. Raft alone would wait for ten to twenty ticks.
//
//	the leader's process is gone (PeerLost) --+
//	it was silent for ten ticks --------------+--> forget it --> stand for election in one's turn, again and again, until somebody leads
//
// Who forgets a leader votes for others: raft refuses to vote as long as it knows one. A vote is asked for in advance, and those who hear
// the leader do not even answer. So a single follower that is wrong does no harm, and goes back to the leader after a while.

// watch is what a member knows of its leader's health.
type watch struct {
	lead   uint64 // whom raft takes for the leader, 0 = nobody
	term   uint64 // in which it leads, or led
	silent int    // ticks since anything came from it

	gone    leadership    // that was given up last
	goneAt  time.Duration // when it was
	vacant  bool          // the one who led is not followed any more, and nobody else is yet
	since   time.Duration // when that began
	standAt time.Duration // when this member stands for election next
	rank    int           // how many stand before it

	syncs [5]time.Duration    // how long the log's last tasks took
	sync  int                 // the place of the next one
	lost  map[uint64]struct{} // members whose process is gone

	table *dlmv1.Members    // the group of which clients know
	conf  *raftpb.ConfState // and its roles

	ticks uint64            // that were counted
	last  map[uint64]uint64 // and how many there were when each member was heard last
}

// leadership is a member's lead in one term. A process that is gone takes it along: the next one is elected anew, in another term.
type leadership struct{ id, term uint64 }

const (
	// lateMost is how long messages of a leader that was given up may be late. One that is heard after that lives.
	lateMost = 250 * time.Millisecond
	// standFor is how long a member stands for election again and again. Then nobody is there to elect it, and raft's own timeouts go on.
	standFor = time.Second
	// standEvery and the time of three syncs lie between two candidates: so long an election may take.
	standEvery = 10 * time.Millisecond
	// slowSync bounds what a sync counts for, and newSync is what one counts for of which nothing is known yet.
	slowSync = 100 * time.Millisecond
	newSync  = 3 * time.Millisecond
	// electing is what a candidate has to win, from those that have given it their votes: a moment ago it was well. On a busy machine it needs
	// much longer than its turn.
	electing = 250 * time.Millisecond
)

// PeerLost says that the process of another member is gone: its end of a connection was closed, and so was the next one before it had
// greeted, or refused. The caller says nothing about a member that is only silent. If it is the leader, its successor is elected at once.
func (n *Node) PeerLost(now time.Duration, id uint64) {
	n.observeClock(now)
	if n.err != nil || !n.peers.several || id == n.cfg.MemberID {
		return
	}
	if n.watch.lost == nil {
		n.watch.lost = map[uint64]struct{}{}
	}
	n.watch.lost[id] = struct{}{}
	if id == n.watch.lead {
		n.giveUp()
	}
}

// heard takes note of a message of raft's that another member has sent, after raft has it.
func (n *Node) heard(m *raftpb.Message) {
	w := &n.watch
	from := m.GetFrom()
	delete(w.lost, from)
	if w.last == nil {
		w.last = map[uint64]uint64{}
	}
	w.last[from] = w.ticks
	if from == w.lead {
		w.silent = 0
	}
	if st := n.rn.BasicStatus(); m.GetType() == raftpb.MessageType_MsgVote && st.GetVote() == from && st.GetTerm() == m.GetTerm() {
		w.standAt = max(w.standAt, n.now+electing) // whom it has just voted for may lead by then, and would be deposed
	}
	if w.gone == (leadership{from, m.GetTerm()}) && n.now < w.goneAt+lateMost {
		n.forgetLeader() // it was late, and has called the leader back
	}
}

// answers says whether a member was heard within an election timeout. Raft knows that too, but forgets it once in each.
func (w *watch) answers(id uint64) bool {
	last, heard := w.last[id]
	_, lost := w.lost[id]
	return heard && !lost && w.ticks <= last+electionTicks
}

// quiet is for how many ticks a member has said nothing; unheard if it has not said anything since a tick.
func (w *watch) quiet(id, since uint64) uint64 {
	last, heard := w.last[id]
	if !heard || last < since {
		return placement.Unheard
	}
	return w.ticks - last
}

// listen counts a tick of the leader's silence.
func (n *Node) listen() {
	w := &n.watch
	w.ticks++
	if w.lead == 0 || w.lead == n.cfg.MemberID {
		w.silent = 0
		return
	}
	if w.silent++; w.silent >= electionTicks {
		n.giveUp()
	}
}

// giveUp takes the leader for gone.
func (n *Node) giveUp() {
	w := &n.watch
	w.gone, w.goneAt, w.silent = leadership{w.lead, n.rn.BasicStatus().GetTerm()}, n.now, 0
	n.forgetLeader()
}

func (n *Node) forgetLeader() {
	_ = n.rn.ForgetLeader() // it has no error for a follower, and nobody else has a leader
}

// follows takes note of whom raft takes for the leader now. When nobody is left the voters stand for election in the order of their ids.
func (n *Node) follows(lead uint64) {
	w := &n.watch
	if lead == 0 && w.lead != 0 && n.peers.several {
		voters := slices.DeleteFunc(slices.Clone(n.members.conf.GetVoters()), func(id uint64) bool { return id == w.lead })
		slices.Sort(voters)
		w.vacant, w.since, w.rank = true, n.now, max(0, slices.Index(voters, n.cfg.MemberID))
		w.standAt = n.now + time.Duration(w.rank)*w.turn()
		if st := n.rn.BasicStatus(); st.GetTerm() > w.term && st.GetVote() != 0 {
			w.standAt = n.now + electing // the leader has handed over, to this member or to the one that has just got its vote
		}
	}
	w.vacant = w.vacant && lead == 0
	if w.lead = lead; lead != 0 {
		w.term = n.rn.BasicStatus().GetTerm()
	}
}

// turn is how long a candidate has before the next one stands.
func (w *watch) turn() time.Duration {
	syncs := w.syncs
	for i := range syncs {
		syncs[i] = cmp.Or(syncs[i], newSync)
	}
	slices.Sort(syncs[:])
	return standEvery + 3*min(syncs[len(syncs)/2], slowSync)
}

// synced notes how long a task of the log took.
func (w *watch) synced(took time.Duration) {
	w.syncs[w.sync] = took
	w.sync = (w.sync + 1) % len(w.syncs)
}

// succeed has this member stand for election when it is its turn.
func (n *Node) succeed() {
	w := &n.watch
	if w.vacant = w.vacant && !n.stopped && n.now < w.since+standFor; !w.vacant || n.now < w.standAt {
		return
	}
	voters := n.members.conf.GetVoters()
	w.standAt = n.now + time.Duration(max(1, len(voters)-1)+w.rank)*w.turn() // two that stood at once will not do so again
	if !slices.Contains(voters, n.cfg.MemberID) || n.log.sick(n.now, electionTicks*n.cfg.Tick) {
		return
	}
	if err := n.rn.Campaign(); err != nil {
		n.fail(err)
	}
	n.pump()
}

// introduce tells clients where the members are when the group has changed.
func (n *Node) introduce() {
	w := &n.watch
	if !n.peers.several || !n.leading || w.table == n.core.Members() && w.conf == n.members.conf {
		return
	}
	w.table, w.conf = n.core.Members(), n.members.conf
	n.greetAll(n.hello())
}

// greetAll sends a hello to all who have had one.
func (n *Node) greetAll(h *dlmv1.Hello) {
	for _, id := range sortedKeys(n.conns.live) {
		if c := n.conns.live[id]; !c.unary {
			n.conns.greet(c, h)
		}
	}
}

// addresses are those of the group's members, for clients: this one's, then the others' in the order in which they would take its place.
func (n *Node) addresses() []string {
	if !n.peers.several {
		return nil
	}
	at := map[uint64]string{}
	for _, m := range n.core.Members().GetMembers() {
		at[m.GetId()] = m.GetAddress()
	}
	if len(at) == 0 {
		return nil
	}
	all := []string{at[n.cfg.MemberID]}
	if next := n.peers.move.to; at[next] != "" {
		all = append(all, at[next])
	}
	for _, ids := range [][]uint64{n.members.conf.GetVoters(), n.members.conf.GetLearners()} {
		ids = slices.Clone(ids)
		slices.Sort(ids)
		for _, id := range ids {
			if id != n.cfg.MemberID && id != n.peers.move.to && at[id] != "" {
				all = append(all, at[id])
			}
		}
	}
	return all
}

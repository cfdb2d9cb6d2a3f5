package replica_test

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// While a group changes, a majority of its voters from before and of those after is needed. Whenever both are there somebody has to serve.

// raftMessage is what a message to another member has of raft's, nil if it is another one.
func raftMessage(data []byte) *raftpb.Message {
	m, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
	if m.UnmarshalVT(data) != nil || len(m.GetRaft()) == 0 || proto.Unmarshal(m.GetRaft(), r) != nil {
		return nil
	}
	return r
}

// changeIn is the position of the entry in a message that begins a change of the group, or ends it; 0 = there is none.
func changeIn(r *raftpb.Message, ends bool) uint64 {
	for _, e := range r.GetEntries() {
		if e.GetType() == raftpb.EntryType_EntryConfChangeV2 && ends == (len(e.GetData()) == 0) {
			return e.GetIndex()
		}
	}
	return 0
}

func (g *group) leaves(leader, id uint64) {
	g.t.Helper()
	if done, err := g.member(leader).node.Remove(g.now, id); done || err != nil {
		g.t.Fatal(done, err)
	}
}

// wantLeader wants one of these to lead soon.
func (g *group) wantLeader(of []uint64) {
	g.t.Helper()
	g.advance(time.Minute)
	for _, id := range of {
		if g.member(id).node.Leading() {
			return
		}
	}
	for _, id := range of {
		n := g.member(id).node
		g.t.Logf("member %d has applied %d and knows %v", id, n.Applied(), n.Members())
	}
	g.t.Errorf("%v live, and nobody leads after a minute", of)
}

// Raft does not end a membership change during a leadership transfer. If the transfer then fails, the
// leader must end the change itself, because it logs nothing else before.
func TestTransferDuringMembershipChange(t *testing.T) {
	for run := range uint64(8) {
		step, transferFails := run%4, run >= 4
		g := three(t)
		g.join("four")
		g.join("five")
		g.wantVoters(1, 2, 3, 4, 5)
		g.advance(2 * time.Second)
		first := g.leader()
		s := g.open(first, 1, 1)
		to := (first+step)%5 + 1
		out := to%5 + 1
		if out == first {
			out = out%5 + 1
		}
		asked := false
		g.alter = func(_ uint64, data []byte) []byte {
			r := raftMessage(data)
			if transferFails && r.GetType() == raftpb.MsgTimeoutNow {
				return nil
			}
			if !asked && r.GetFrom() == first && changeIn(r, false) != 0 {
				asked = true
				if done, err := g.member(first).node.TransferLead(g.now, first, to); done || err != nil {
					t.Fatal(done, err)
				}
			}
			return data
		}
		g.leaves(first, out)
		g.advance(time.Minute)
		now := g.leader()
		n := g.member(now).node
		n.Connect(g.now, 7)
		before := len(g.member(now).answers(7))
		n.Receive(g.now, 7, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{acquire(s, 1, "l")}})
		g.advance(time.Minute)
		if len(g.member(now).answers(7)) == before {
			t.Errorf("the lead was to go to %d while %d was removed: member %d leads, all live, and a lock is not answered: %v", to, out, now, n.Members())
		}
	}
}

// While a group changes nothing is logged after the entry that ends the change, until that is committed: those who leave would have longer logs than
// the voters that stay.
func TestNothingIsLoggedDuringMembershipChange(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	first := g.leader()
	s := g.open(first, 1, 1)
	seq, end, after := uint64(0), uint64(0), 0
	g.alter = func(_ uint64, data []byte) []byte {
		r := raftMessage(data)
		if r.GetFrom() != first {
			return data
		}
		if changeIn(r, false) != 0 || end != 0 && seq < 20 {
			seq++
			g.member(first).node.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{release(s, seq, "l", 1)}})
		}
		end = max(end, changeIn(r, true))
		for _, e := range r.GetEntries() {
			if end != 0 && e.GetIndex() > end {
				if after++; r.GetCommit() < end {
					t.Fatalf("position %d follows the end of a change at %d, of which only %d is committed", e.GetIndex(), end, r.GetCommit())
				}
			}
		}
		return data
	}
	g.leaves(first, first%5+1)
	g.advance(5 * time.Second)
	if after == 0 {
		t.Errorf("nothing was logged after the end of the change, at position %d", end)
	}
}

// One of five is gone for good and removed, so another becomes a learner. The leader dies when only that learner knows that the change is over. It
// has a longer log than the two voters that are left, and refuses them its vote. They must learn that they do not need it.
func TestDemotedLearnerVotes(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	first := g.leader()
	s := g.open(first, 1, 1)
	out := first%5 + 1
	g.crash(out)
	g.advance(2 * time.Second)
	end := uint64(0)
	g.alter = func(to uint64, data []byte) []byte {
		r := raftMessage(data)
		if r.GetFrom() != first {
			return data
		}
		end = max(end, changeIn(r, true))
		if end != 0 && r.GetCommit() >= end && slices.Contains(g.member(first).node.Members().GetVoters(), to) {
			return nil
		}
		return data
	}
	g.leaves(first, out)
	n := g.member(first).node
	for i := 0; i < 100 && (end == 0 || n.Applied() < end); i++ {
		g.advance(10 * time.Millisecond)
	}
	n.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{acquire(s, 1, "l")}})
	g.settle()
	if conf := n.Members(); len(conf.GetVoters()) != 3 || len(conf.GetLearners()) != 1 || len(conf.GetVotersOutgoing()) > 0 {
		t.Fatalf("the group has not changed: %v", conf)
	}
	g.crash(first)
	g.alter = nil
	g.wantLeader(slices.DeleteFunc([]uint64{1, 2, 3, 4, 5}, func(id uint64) bool { return id == first || id == out }))
}

// Another member's report commits a membership change only if its index and term match the entry.
func TestReportedCommitMustMatchTheEntry(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	first := g.leader()
	g.advance(3 * time.Second)
	var change *raftpb.Message
	g.alter = func(_ uint64, data []byte) []byte {
		r := raftMessage(data)
		if changeIn(r, false) != 0 {
			change = r
		}
		if change != nil && r.GetFrom() != first {
			return nil // the leader commits nothing, and nobody is elected
		}
		return data
	}
	g.leaves(first, first%5+1)
	g.advance(3 * time.Second)
	at, n := changeIn(change, false), g.member(change.GetTo()).node
	asks, err := proto.Marshal(&raftpb.Message{Type: raftpb.MessageType_MsgPreVote.Enum(), From: &first, To: change.To, Term: change.Term})
	if err != nil {
		t.Fatal(err)
	}
	for _, said := range []struct{ index, term, applied uint64 }{
		{at, change.GetTerm() + 1, at - 1},
		{at + 1, change.GetTerm(), at - 1},
		{at, change.GetTerm(), at},
	} {
		data, err := (&dlmv1.PeerMessage{Raft: asks, Committed: &dlmv1.PeerCommitted{Index: said.index, Term: said.term}}).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		n.ReceivePeer(g.now, first, data)
		if g.settle(); n.Applied() != said.applied || n.Leader() != 0 {
			t.Errorf("after %+v it has applied %d, and follows %d", said, n.Applied(), n.Leader())
		}
	}
}

// One of five is far behind, and another is removed. The power fails everywhere before the change has ended. Three come back, and the one that is
// behind is needed: it may pull the leader's snapshot, for nothing can be logged on which all could agree.
func TestCatchUpDuringMembershipChange(t *testing.T) {
	g := newGroup(t, 5, replica.Config{SnapshotBytes: 8 << 10, SnapshotSlice: 4})
	first := g.leader()
	s := g.open(first, 1, 1)
	others := slices.DeleteFunc([]uint64{1, 2, 3, 4, 5}, func(id uint64) bool { return id == first })
	away, out := others[0], others[1]
	g.crash(away)
	for seq := uint64(1); seq <= 60; seq++ {
		g.call(first, 1, release(s, seq, "l", 1))
	}
	g.advance(2 * time.Second)
	g.alter = func(_ uint64, data []byte) []byte {
		if changeIn(raftMessage(data), true) != 0 {
			return nil
		}
		return data
	}
	g.leaves(first, out)
	g.advance(200 * time.Millisecond)
	conf := g.member(first).node.Members()
	if len(conf.GetVotersOutgoing()) == 0 {
		t.Fatalf("the group does not change: %v", conf)
	}
	for id := range uint64(5) {
		if id+1 != away {
			g.crash(id + 1)
		}
	}
	g.alter = nil
	back := []uint64{away, first}
	i := slices.IndexFunc(others, func(id uint64) bool { return id != away && id != out && slices.Contains(conf.GetVoters(), id) })
	back = append(back, others[i])
	for _, id := range back {
		g.restart(id)
	}
	g.wantLeader(back)
}

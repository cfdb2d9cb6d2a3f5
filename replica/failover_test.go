package replica_test

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// raftMessages are those that a member has sent since the last time.
func (m *member) raftMessages() (sent []*raftpb.Message) {
	m.t.Helper()
	for _, f := range m.peers {
		p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
		m.ok(p.UnmarshalVT(f.Data))
		if len(p.GetRaft()) == 0 {
			continue
		}
		m.ok(proto.Unmarshal(p.GetRaft(), r))
		sent = append(sent, r)
	}
	m.peers = nil
	return sent
}

func (m *member) receiveRaft(r *raftpb.Message) {
	m.t.Helper()
	m.deliverRaft(r)
	m.settle()
}

func (m *member) deliverRaft(r *raftpb.Message) {
	m.t.Helper()
	raw, err := proto.Marshal(r)
	m.ok(err)
	data, err := (&dlmv1.PeerMessage{Raft: raw}).MarshalVT()
	m.ok(err)
	m.node.ReceivePeer(m.now, r.GetFrom(), data)
}

// Who has just voted for another member does not stand for election before that one could say that it leads: it would depose it.
func TestVoterLetsItsCandidateLead(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	candidate, voter := uint64(1), uint64(5) // its turn comes last: 30 ms after the leader's end
	if leader == voter {
		voter--
	} else if leader == candidate {
		candidate++
	}
	m := g.member(voter)
	m.raftMessages()
	m.node.PeerLost(g.now, leader)
	m.settle()
	stands := func(wait time.Duration) (at time.Duration) {
		for end := m.now + wait; m.now < end; {
			m.now += time.Millisecond
			m.settle()
			for _, r := range m.raftMessages() {
				if r.GetType() == raftpb.MessageType_MsgPreVote {
					return m.now
				}
			}
		}
		return 0
	}
	if at := stands(28 * time.Millisecond); at != 0 {
		t.Fatalf("it stands after %v", at-g.now)
	}
	term := m.node.Term()
	m.receiveRaft(&raftpb.Message{
		Type: raftpb.MessageType_MsgVote.Enum(), From: new(candidate), To: new(voter), Term: new(term + 1), Index: new(m.node.Applied()), LogTerm: new(term),
	})
	voted := m.now
	if sent := m.raftMessages(); len(sent) != 1 || sent[0].GetType() != raftpb.MessageType_MsgVoteResp || sent[0].GetReject() {
		t.Fatalf("it answers %v", sent)
	}
	if at := stands(time.Second); at < voted+200*time.Millisecond {
		t.Errorf("it stands %v after its vote", at-voted)
	}
}

// Whom the leader hands over to stands for election once, and waits for the votes.
func TestSuccessorStandsOnce(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	for id := uint64(1); id <= 5; id++ {
		if id == leader {
			continue
		}
		m := g.member(id)
		m.raftMessages()
		m.receiveRaft(&raftpb.Message{Type: raftpb.MessageType_MsgTimeoutNow.Enum(), From: new(leader), To: new(id), Term: new(m.node.Term())})
		m.advance(200 * time.Millisecond)
		sent := m.raftMessages()
		for _, r := range sent {
			if r.GetType() != raftpb.MessageType_MsgVote {
				t.Errorf("member %d sends %v", id, r)
			}
		}
		if len(sent) != 4 {
			t.Errorf("member %d asks for %d votes", id, len(sent))
		}
	}
}

// Who stands in vain stands again soon: the others may not have known yet that the leader is gone.
func TestStandsAgain(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	m := g.member(leader%3 + 1)
	m.raftMessages()
	m.node.PeerLost(g.now, leader)
	asked := 0
	for range 200 {
		m.now += time.Millisecond
		m.settle()
		for _, r := range m.raftMessages() {
			if r.GetType() == raftpb.MessageType_MsgPreVote && r.GetTo() != leader {
				asked++
			}
		}
	}
	if asked < 4 {
		t.Errorf("it asked for votes %d times within 200 ms", asked)
	}
}

// Two that stood at the same time, and voted each for itself, do not do so again and again: who comes later in turn waits longer.
func TestStandsApart(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	var waits []time.Duration
	for id := uint64(1); id <= 3; id++ {
		if id == leader {
			continue
		}
		m := g.member(id)
		m.raftMessages()
		m.node.PeerLost(g.now, leader)
		var stood []time.Duration
		for range 150 {
			m.now += time.Millisecond
			m.settle()
			for _, r := range m.raftMessages() {
				if r.GetType() == raftpb.MessageType_MsgPreVote && r.GetTo() != leader {
					stood = append(stood, m.now)
				}
			}
		}
		if len(stood) < 2 {
			t.Fatalf("member %d stands %d times", id, len(stood))
		}
		waits = append(waits, stood[1]-stood[0])
	}
	if d := waits[1] - waits[0]; d < 10*time.Millisecond {
		t.Errorf("they stand again after %v", waits)
	}
}

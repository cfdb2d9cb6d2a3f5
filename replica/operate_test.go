package replica_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// until repeats a wish, as an operator's program does, until whoever leads says that it has come true.
func (g *group) until(wish func(n *replica.Node) (done bool, err error)) {
	g.t.Helper()
	for range 1000 {
		done, err := wish(g.member(g.leader()).node)
		if err != nil && !errors.Is(err, replica.ErrNotLeading) {
			g.t.Fatal(err)
		}
		if done {
			return
		}
		g.advance(20 * time.Millisecond)
	}
	g.t.Fatal("it does not come true")
}

func (g *group) remove(id uint64) {
	g.t.Helper()
	g.until(func(n *replica.Node) (bool, error) { return n.Remove(g.now, id) })
}

// three is a group of three servers that have addresses.
func three(t *testing.T) *group {
	t.Helper()
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Name: "a", Address: "one"}})
	g.join("two")
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.advance(2 * time.Second)
	return g
}

func refused(t *testing.T, done bool, err error, why string) {
	t.Helper()
	if done || err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("done: %v, %v; wanted an error with %q", done, err, why)
	}
}

// The leader can be removed like any other member: the next one finishes what it began. To say it again changes nothing.
func TestRemoveTheLeader(t *testing.T) {
	g := three(t)
	first := g.leader()
	g.remove(first)
	g.advance(2 * time.Second) // it stays until the others know on their disks that it is gone
	if !errors.Is(g.member(first).err, replica.ErrRemoved) {
		t.Errorf("the removed leader says %v", g.member(first).err)
	}
	g.down[first] = true
	next := g.leader()
	g.wantVoters(next) // of two voters each could stop the other
	applied := g.member(next).node.Applied()
	g.remove(first)
	if now := g.member(next).node.Applied(); now != applied {
		t.Errorf("a repeated removal wrote %d entries", now-applied)
	}
	g.crash(6 - first - next)
	g.advance(3 * time.Second)
	done, err := g.member(next).node.Remove(g.now, next)
	refused(t, done, err, "it is the only voter")
	if _, err = g.member(next).node.Remove(g.now, 77); !errors.Is(err, replica.ErrNoMember) {
		t.Errorf("a stranger: %v", err)
	}
}

// A removed member stops although the only voter that it knows was removed before it could confirm.
func TestRemovalIsConfirmedByAFormerLearner(t *testing.T) {
	g := three(t)
	const id = 1 // it has no servers to join, which it would ask too
	g.alter = func(to uint64, data []byte) []byte {
		if p := new(dlmv1.PeerMessage); to == id && p.UnmarshalVT(data) == nil && p.GetRemoved() != nil {
			return nil
		}
		return data
	}
	g.remove(id)
	leader := g.leader()
	if conf := g.member(id).node.Members(); !slices.Equal(conf.GetVoters(), []uint64{leader}) {
		t.Fatalf("the removed member knows %v", conf)
	}
	g.remove(leader)
	g.down[leader], g.alter = true, nil
	g.advance(5 * time.Second)
	if err := g.member(id).err; !errors.Is(err, replica.ErrRemoved) {
		t.Errorf("the removed member does not stop: %v", err)
	}
}

// What would leave no majority that works is refused. The dead ones can go first, and then it is possible.
func TestRemovalKeepsAMajority(t *testing.T) {
	g := three(t)
	g.join("four")
	g.join("five")
	g.wantVoters(1, 2, 3, 4, 5)
	leader := g.leader()
	others := slices.DeleteFunc([]uint64{1, 2, 3, 4, 5}, func(id uint64) bool { return id == leader })
	g.crash(others[0])
	g.crash(others[1])
	g.advance(2 * time.Second)
	n := g.member(leader).node
	if done, err := n.Remove(g.now, others[2]); done || err != nil {
		t.Fatalf("the first one: %v, %v", done, err)
	}
	done, err := n.Remove(g.now, others[3])
	refused(t, done, err, "lose quorum")
	g.remove(others[2])
	g.down[others[2]] = true
	g.remove(others[0])
	g.remove(others[1])
	g.wantVoters(leader)
	if conf := n.Members(); !slices.Equal(conf.GetLearners(), []uint64{others[3]}) {
		t.Errorf("the members are %v", conf)
	}
}

func TestTransferLeadership(t *testing.T) {
	g := three(t)
	first := g.leader()
	to := first%3 + 1
	g.until(func(n *replica.Node) (bool, error) { return n.TransferLead(g.now, first, to) })
	if now := g.leader(); now != to {
		t.Errorf("%d leads, wanted %d", now, to)
	}
	// An operator who got no answer says it again.
	if done, err := g.member(to).node.TransferLead(g.now, first, 0); !done || err != nil {
		t.Errorf("again: %v, %v", done, err)
	}
	other := 6 - first - to
	g.crash(other)
	g.advance(2 * time.Second)
	n := g.member(to).node
	done, err := n.TransferLead(g.now, to, other)
	refused(t, done, err, "is unreachable")
}

// A member can apply its own removal while its vote for itself is on its way to the disk. Raft does not know it any more when the vote is there.
// That is no error: the member stays until the others tell it to go.
func TestRemovedWhileItVotes(t *testing.T) {
	g := three(t)
	leader := g.leader()
	id := leader%3 + 1
	m := g.member(id)
	known := m.node.Applied()
	g.alter = func(to uint64, data []byte) []byte { // it gets the log, and does not hear what is committed
		p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
		if to != id {
			return data
		}
		m.ok(p.UnmarshalVT(data))
		if len(p.GetRaft()) == 0 {
			return nil
		}
		m.ok(proto.Unmarshal(p.GetRaft(), r))
		r.Commit = new(min(r.GetCommit(), known))
		raw, err := proto.Marshal(r)
		m.ok(err)
		data, err = (&dlmv1.PeerMessage{Raft: raw}).MarshalVT()
		m.ok(err)
		return data
	}
	g.remove(id)
	last, term := g.member(leader).node.Applied(), g.member(leader).node.Term()
	if m.node.Applied() != known {
		t.Fatalf("it has applied %d, wanted %d", m.node.Applied(), known)
	}
	m.deliverRaft(&raftpb.Message{Type: raftpb.MessageType_MsgTimeoutNow.Enum(), From: new(leader), To: new(id), Term: new(term)})
	vote := m.node.Flush(m.now).Log
	m.deliverRaft(&raftpb.Message{
		Type: raftpb.MessageType_MsgApp.Enum(), From: new(leader), To: new(id), Term: new(term + 1), Index: new(last), LogTerm: new(term), Commit: new(last),
	})
	m.ok(m.node.Flush(m.now).Err)
	if vote == nil || m.node.Applied() != last || slices.Contains(m.node.Members().GetVoters(), id) {
		t.Fatalf("vote: %v; it has applied %d of %d, and knows %v", vote, m.node.Applied(), last, m.node.Members())
	}
	m.node.LogDone(m.now, vote.Run(m.st))
	m.ok(m.node.Flush(m.now).Err)
}

// Two leaders are asked to leave, one after the other, and nobody repeats it. Each hands over once, and then one of them leads.
func TestLeavingLeadersTransferOnlyOnce(t *testing.T) {
	g := three(t)
	for range 4 {
		leader := g.leader()
		if _, err := g.member(leader).node.Remove(g.now, leader); err != nil {
			t.Fatal(err)
		}
		for i := 0; i < 100 && g.member(leader).node.Leading(); i++ {
			g.advance(10 * time.Millisecond)
		}
	}
	g.advance(time.Second)
	term := g.member(g.leader()).node.Term()
	g.advance(3 * time.Second)
	if now := g.member(g.leader()).node.Term(); now != term {
		t.Errorf("nobody wants anything, and the lead went on from term %d to %d", term, now)
	}
}

// A new leader does not know yet which members have caught up. It must not refuse an operator's
// request for that reason: the caller repeats the request.
func TestOperatorRequestToANewLeader(t *testing.T) {
	g := three(t)
	first := g.leader()
	g.crash(first)
	next := g.leader()
	other := 6 - first - next
	n := g.member(next).node
	for _, wish := range []func() (bool, error){
		func() (bool, error) { return n.TransferLead(g.now, next, first) },
		func() (bool, error) { return n.Remove(g.now, other) },
	} {
		if done, err := wish(); done || err != nil {
			t.Errorf("done: %v, %v; it was elected just now", done, err)
		}
	}
	g.advance(3 * time.Second)
	done, err := n.TransferLead(g.now, next, first) // of two that are left one votes
	refused(t, done, err, "is unreachable")
}

// Clients are told where the members are: in the first word, and again when the group has changed.
func TestClientsLearnTheMembers(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Name: "a", Address: "one"}})
	g.open(1, 1, 1)
	g.join("two")
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.advance(time.Second)
	m := g.member(1)
	m.node.Connect(g.now, 2)
	g.settle()
	for conn := uint64(1); conn <= 2; conn++ {
		var told []string
		for _, f := range m.got[conn] {
			if h := f.GetHello(); h != nil {
				told = h.GetMembers()
			}
		}
		if !slices.Equal(told, []string{"one", "two", "three"}) {
			t.Errorf("connection %d was told of %v", conn, told)
		}
	}
}

// If two members that are both to leave handed leadership to each other, neither would be removed.
func TestLeadershipAvoidsLeavingMembers(t *testing.T) {
	g := three(t)
	for _, id := range []uint64{2, 1} {
		if _, err := g.member(1).node.Remove(g.now, id); err != nil {
			t.Fatal(err)
		}
	}
	g.advance(200 * time.Millisecond)
	if leader := g.leader(); leader != 3 {
		t.Errorf("member %d leads, want 3, the one that stays", leader)
	}
}

// A transfer blocks proposals until it times out, and a lagging successor may need one: the checkpoint
// for its snapshot. So the leader serves until that member has caught up.
func TestTransferWaitsForALaggingSuccessor(t *testing.T) {
	for name, request := range map[string]func(n *replica.Node, now time.Duration) (bool, error){
		"remove":   func(n *replica.Node, now time.Duration) (bool, error) { return n.Remove(now, 1) },
		"transfer": func(n *replica.Node, now time.Duration) (bool, error) { return n.TransferLead(now, 1, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			g := three(t)
			leader := g.member(1)
			g.alter = func(to uint64, data []byte) []byte {
				p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
				leader.ok(p.UnmarshalVT(data))
				leader.ok(proto.Unmarshal(p.GetRaft(), r))
				if to == 3 && r.GetType() == raftpb.MessageType_MsgApp {
					return nil
				}
				return data
			}
			g.open(1, 1, 1)
			g.advance(3 * time.Second)
			_, err := leader.node.Remove(g.now, 2)
			leader.ok(err)
			_, err = request(leader.node, g.now)
			leader.ok(err)
			g.advance(100 * time.Millisecond)
			g.open(1, 2, 2)

			g.alter = nil
			g.advance(time.Second)
			g.until(func(n *replica.Node) (bool, error) { return request(n, g.now) })
			if got := g.leader(); got != 3 {
				t.Errorf("member %d leads, want 3, the one that stays", got)
			}
		})
	}
}

// A follower hears the leader's address in its reports. That is out of date if the leader moves.
func TestNewLeaderKeepsAMovedAddress(t *testing.T) {
	g := three(t)
	transfer := func(from, to uint64) {
		g.until(func(n *replica.Node) (bool, error) { return n.TransferLead(g.now, from, to) })
		g.advance(3 * time.Second)
	}
	transfer(1, 2)
	g.crash(1)
	g.member(1).cfg.Self = &dlmv1.Member{Id: 1, Name: "a", Address: "moved"}
	g.restart(1)
	g.advance(3 * time.Second)
	g.crash(1)
	transfer(2, 3)
	if got := g.member(3).node.Group()[0].GetMember().GetAddress(); got != "moved" {
		t.Errorf("the new leader has member 1 at %q", got)
	}
}

// A single server has no ticks and gets no reports, but must still log its new address.
func TestSingleServerRecordsItsNewAddress(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}})
	other := g.join("two") // the first membership change creates the member table
	g.advance(3 * time.Second)
	g.remove(other)
	g.crash(other)
	g.crash(1)
	g.member(1).cfg.Self = &dlmv1.Member{Id: 1, Address: "moved"}
	g.restart(1)
	g.advance(3 * time.Second)
	table := g.member(1).node.Core().Members().GetMembers()
	if len(table) != 1 || table[0].GetAddress() != "moved" {
		t.Errorf("the cluster still lists %v", table)
	}
}

// A cluster of two can shrink to either member.
func TestSoleVoterHandsOver(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}})
	g.join("two")
	g.advance(3 * time.Second)
	g.until(func(n *replica.Node) (bool, error) { return n.TransferLead(g.now, 1, 2) })
	g.wantVoters(2)
	g.remove(2)
	g.crash(2)
	g.wantVoters(1)
	g.open(g.leader(), 1, 1)
}

// The dead voter stays a member, and is the spare when it returns.
func TestSpareTakesADeadVotersPlace(t *testing.T) {
	g := three(t)
	spare := g.join("four")
	g.crash(3)
	g.advance(14 * time.Second)
	g.wantVoters(1, 2, 3)
	g.advance(2 * time.Second)
	g.wantVoters(1, 2, spare)
	g.crash(1)
	g.open(g.leader(), 1, 1)
	g.restart(3)
	g.advance(17 * time.Second)
	g.wantVoters(2, 3, spare)
}

// A spare may share a zone with a voter, so it must not keep the vote of a member that was replaced.
func TestReplacementGetsTheVote(t *testing.T) {
	for name, lost := range map[string]bool{"a lost voter": true, "a healthy voter": false} {
		t.Run(name, func(t *testing.T) {
			g := three(t)
			spare := g.join("four")
			g.advance(2 * time.Second)
			if lost {
				g.crash(3)
				g.advance(17 * time.Second)
				g.wantVoters(1, 2, spare)
			}
			replacement := g.join("five")
			g.advance(2 * time.Second)
			g.until(func(n *replica.Node) (bool, error) { return n.Replace(g.now, 3, replacement) })
			g.down[3] = true
			g.advance(11 * time.Second)
			g.wantVoters(1, 2, replacement)
		})
	}
}

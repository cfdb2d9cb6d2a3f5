package replica_test

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
	"dlm/wal"
)

// The number of a start grows when the member's own log has the last one, and only then: or else one that was put back to an older state would have
// a number after some starts that nobody knows yet.
func TestIncarnationNumbers(t *testing.T) {
	const kept = 5<<24 | 77
	for _, test := range []struct{ kept, logged, count uint64 }{
		{0, 0, 1}, {kept, 0, 5}, {kept, 4<<24 | 3, 5}, {kept, kept, 6}, {kept, 6 << 24, 5}, {0, kept, 1},
	} {
		c, err := core.New(core.Config{ClusterID: [16]byte{1}})
		if err != nil {
			t.Fatal(err)
		}
		c.Replay(1, &dlmv1.Batch{Version: core.Version2, Stamp: 1, Members: &dlmv1.Members{Members: []*dlmv1.Member{{Id: 7, Start: test.logged}, {Id: 8}}}})
		n, err := replica.Start(replica.Config{MemberID: 7, StartChance: 9}, &wal.Recovered{
			Identity: wal.Identity{ClusterID: [16]byte{1}, MemberID: 7}, Start: test.kept,
			Snapshot: wal.Snapshot{Index: 1, Term: 1, Voters: []uint64{7, 8}, Data: c.Snapshot()},
		}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := n.StartNumber(); got>>24 != test.count || test.count == 5 && got != kept {
			t.Errorf("kept %x, logged %x: the number is %x", test.kept, test.logged, got)
		}
	}
}

// A server that starts reads in its log who has started how often. It does not forget that while it applies older entries, in which some were no
// members yet: an older copy of one of those would count as its newest state.
func TestIncarnationsSurviveARestart(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}, StartChance: 9})
	g.chance = 11
	g.join("two")
	g.advance(time.Second)
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.advance(time.Second)
	m := g.member(1)
	if table := m.node.Core().Members().GetMembers(); len(table) != 3 || table[2].GetStart() != 1<<24|11 {
		t.Fatalf("the log has %v", table)
	}
	g.crash(1)
	g.restart(1)
	old, err := (&dlmv1.PeerMessage{Start: 1<<24 | 12}).MarshalVT()
	m.ok(err)
	m.peers = nil
	m.node.ReceivePeer(g.now, 3, old)
	m.settle()
	for _, f := range m.peers {
		said := &dlmv1.PeerMessage{}
		m.ok(said.UnmarshalVT(f.Data))
		if f.To == 3 && said.GetStale() != nil {
			return
		}
	}
	t.Error("nobody tells a member that it has started from an older copy")
}

package replica_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/wal"
)

// twins is a group of three that has compared its lock tables, a follower whose table is damaged then, and the third. write has them go on.
func twins(t *testing.T) (g *group, damaged, third uint64, write func()) {
	t.Helper()
	g = newGroup(t, 3, replica.Config{SnapshotBytes: 1 << 20, CompareEvery: time.Second})
	leader := g.leader()
	s, sequence := g.open(leader, 1, 1), uint64(0)
	write = func() {
		for range 10 {
			sequence++
			g.call(leader, 1, acquire(s, sequence, string(rune('a'+sequence))))
			g.advance(300 * time.Millisecond)
		}
	}
	write()
	damaged, third = leader%3+1, (leader+1)%3+1
	g.member(damaged).node.Core().Damage(0)
	return g, damaged, third, write
}

// A member whose lock table is not that of the two others stops. Its disk does not have the damage: it is well when it is started again.
func TestDivergedMemberStops(t *testing.T) {
	g, damaged, _, write := twins(t)
	write()
	for id := uint64(1); id <= 3; id++ {
		if err := g.member(id).err; errors.Is(err, replica.ErrDiverged) != (id == damaged) {
			t.Errorf("member %d, of which %d is damaged, ended with %v", id, damaged, err)
		}
	}
	g.crash(damaged)
	g.member(damaged).err = nil
	g.restart(damaged)
	write()
	if m := g.member(damaged); m.err != nil || m.node.Core().Damaged() || m.node.Applied() != g.member(g.leader()).node.Applied() {
		t.Errorf("started again: damaged: %v; at position %d; ended with %v", m.node.Core().Damaged(), m.node.Applied(), m.err)
	}
}

// Two of three cannot say whose table is right. Both go on, and the leader says so until the third is back.
func TestDivergenceIsReported(t *testing.T) {
	g, damaged, third, write := twins(t)
	g.crash(third)
	write()
	disputed := func() (n int) {
		for _, m := range g.member(g.leader()).node.Group() {
			if m.GetDisputed() {
				n++
			}
		}
		return n
	}
	if n, stats := disputed(), g.member(g.leader()).node.Stats(); n != 2 || stats.Disputed != 2 || g.member(damaged).err != nil {
		t.Errorf("%d members are disputed, %d in the metrics; the damaged one ended with %v", n, stats.Disputed, g.member(damaged).err)
	}
	g.restart(third)
	write()
	if err := g.member(damaged).err; !errors.Is(err, replica.ErrDiverged) || disputed() != 0 {
		t.Errorf("with the third member %d are disputed; the damaged one ended with %v", disputed(), err)
	}
}

// A snapshot that had no room is taken again at the same position. That all had the same table there before does not vouch for it.
func TestDamageBetweenTwoTriesOfASnapshot(t *testing.T) {
	g := newGroup(t, 3, replica.Config{SnapshotBytes: 1 << 20, CompareEvery: time.Second})
	leader := g.leader()
	s, m := g.open(leader, 1, 1), g.member(leader%3+1)
	g.advance(2 * time.Second)
	m.disk.SetFree(0)
	g.call(leader, 1, acquire(s, 1, "a"))
	g.advance(500 * time.Millisecond)
	at := m.node.Applied()
	if agreed, own := g.member(leader).node.Stats().SnapshotIndex, m.node.Stats().SnapshotIndex; agreed != at || own == at {
		t.Fatalf("at position %d the leader's snapshot is of %d, that on the full disk of %d", at, agreed, own)
	}
	m.node.Core().Damage(0)
	m.disk.SetFree(1 << 30)
	g.advance(3 * time.Second)
	if !errors.Is(m.err, replica.ErrDiverged) {
		t.Fatalf("the damaged member has a snapshot of position %d of %d, and ended with %v", m.node.Stats().SnapshotIndex, at, m.err)
	}
	g.crash(leader%3 + 1)
	m.err = nil
	g.restart(leader%3 + 1)
	if m.node.Core().Damaged() {
		t.Error("the damage has reached its disk")
	}
}

// A member forgets its hashes when it restarts, and then withholds its snapshot. If it was the only
// one that had a hash, the leader has to ask for a new snapshot.
func TestJoinAfterTheOnlySourceRestarted(t *testing.T) {
	g := newGroup(t, 1, replica.Config{})
	s := g.open(1, 1, 1)
	for i := range uint64(100) { // so that it compacts its log, and the others download a snapshot
		g.call(1, 1, acquire(s, i+1, fmt.Sprint(i)))
	}
	g.join("two")
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.advance(2 * time.Second)
	g.until(func(n *replica.Node) (bool, error) { return n.TransferLead(g.now, 1, 2) })
	g.advance(2 * time.Second)
	g.crash(1)
	g.restart(1)
	joiner := g.member(g.join("four"))
	g.advance(10 * time.Second)
	if !joiner.node.CaughtUp() {
		t.Errorf("the new member is at index %d", joiner.node.Applied())
	}
}

// A member gives out a snapshot that no majority has confirmed only if it is told that any will do.
func TestUnverifiedSnapshotIsWithheld(t *testing.T) {
	for _, unverified := range []bool{false, true} {
		g := newGroup(t, 3, replica.Config{})
		leader := g.leader()
		var piece *dlmv1.PeerPiece
		g.alter = func(_ uint64, data []byte) []byte {
			if m := new(dlmv1.PeerMessage); m.UnmarshalVT(data) == nil && m.GetPiece() != nil {
				piece = m.GetPiece()
			}
			return data
		}
		pull, err := (&dlmv1.PeerMessage{Pull: &dlmv1.PeerPull{Any: unverified}}).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		g.member(leader).node.ReceivePeer(g.now, leader%3+1, pull)
		g.settle()
		if piece == nil || (len(piece.GetData()) > 0) != unverified {
			t.Errorf("any snapshot will do: %v; the answer is %v", unverified, piece)
		}
	}
}

// A pull is accepted for a verified snapshot, and a newer one becomes durable before the read.
func TestSnapshotReplacedBeforeTheReadIsWithheld(t *testing.T) {
	g, _, source, _ := twins(t)
	var piece *dlmv1.PeerPiece
	g.alter = func(_ uint64, data []byte) []byte {
		if m := new(dlmv1.PeerMessage); m.UnmarshalVT(data) == nil && m.GetPiece() != nil {
			piece = m.GetPiece()
		}
		return data
	}
	m := g.member(source)
	pull := func() {
		data, err := (&dlmv1.PeerMessage{Pull: &dlmv1.PeerPull{}}).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		m.node.ReceivePeer(g.now, g.leader(), data)
	}
	pull()
	if g.settle(); len(piece.GetData()) == 0 {
		t.Fatalf("the verified snapshot is not served: %v", piece)
	}
	pull()
	newer := wal.Snapshot{Index: piece.GetOf().GetSnapshot() + 1, Term: 1, Data: []byte("unverified")}
	if err := errors.Join(m.st.BeginSnapshot(newer), m.st.FinishSnapshot()); err != nil {
		t.Fatal(err)
	}
	if g.settle(); !piece.GetGone() || len(piece.GetData()) > 0 {
		t.Errorf("the newer snapshot is served: %v", piece)
	}
}

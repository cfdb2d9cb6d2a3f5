package replica_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
	"dlm/sim/simdisk"
)

// datedGroup has wall clocks that are right, and keeps the leaders' reports of rollbacks.
type datedGroup struct {
	*group
	reports []error
	conns   uint64
}

func newDatedGroup(t *testing.T, size int, version uint64) *datedGroup {
	g := &datedGroup{group: &group{}}
	g.group = newGroup(t, size, replica.Config{
		BatchVersion: version, OldestVersion: version, StartChance: 1,
		WallMillis:      func() int64 { return 1_800_000_000_000 + g.now.Milliseconds() },
		ObserveRollback: func(err error) { g.reports = append(g.reports, err) },
	})
	return g
}

// grant takes a new lock in a new session.
func (g *datedGroup) grant() (session, token uint64) {
	g.t.Helper()
	leader := g.leader()
	g.conns++
	g.now += time.Duration(g.conns) // as with real clocks, two histories do not share their stamps
	session = g.open(leader, g.conns, byte(g.conns))
	token = g.call(leader, g.conns, acquire(session, 1, string(rune('A'+g.conns)))).GetToken()
	g.advance(100 * time.Millisecond)
	return session, token
}

func (g *datedGroup) copyOf(id uint64) *simdisk.Disk {
	return g.member(id).disk.Clone(rand.NewPCG(1, 2))
}

// revert stops a member and replaces its disk.
func (g *datedGroup) revert(id uint64, disk *simdisk.Disk) {
	g.member(id).disk = disk
	g.crash(id)
}

func TestTokensAndSessionsSurviveARollback(t *testing.T) {
	for _, size := range []int{1, 3} {
		g := newDatedGroup(t, size, core.NewestVersion)
		g.grant()
		var copies []*simdisk.Disk
		for id := range uint64(size) {
			copies = append(copies, g.copyOf(id+1))
		}
		for range 3 { // from the same copies each time
			lostSession, lostToken := g.grant()
			for i, disk := range copies {
				g.revert(uint64(i+1), disk.Clone(rand.NewPCG(1, 2)))
			}
			for id := range uint64(size) {
				g.restart(id + 1)
			}
			if session, token := g.grant(); session <= lostSession || token <= lostToken {
				t.Errorf("%d members: session %d and token %d follow %d and %d", size, session, token, lostSession, lostToken)
			}
		}
	}
}

// One older copy is enough to lose entries, if it votes for a member that never had them.
func TestOlderCopyElectsALaggingMember(t *testing.T) {
	g := newDatedGroup(t, 3, core.NewestVersion)
	g.grant()
	leader := g.leader()
	reverted := leader%3 + 1
	lagging, older := 6-leader-reverted, g.copyOf(reverted)
	g.grant()
	g.cut[lagging] = true
	_, lost := g.grant()
	g.crash(leader)
	g.revert(reverted, older)
	g.restart(reverted)
	g.cut[lagging] = false
	if _, token := g.grant(); g.leader() != lagging || token <= lost {
		t.Errorf("member %d leads, want %d; token %d follows %d", g.leader(), lagging, token, lost)
	}
}

func TestFailoverLeavesNoGapInTokens(t *testing.T) {
	g := newDatedGroup(t, 3, core.NewestVersion)
	_, before := g.grant()
	g.crash(g.leader())
	if _, after := g.grant(); after != before+1 {
		t.Errorf("token %d follows %d", after, before)
	}
}

// Members of release 0.3 would stop at the field.
func TestNoTokenFloorInVersion3(t *testing.T) {
	if _, token := newDatedGroup(t, 3, core.Version3).grant(); token != 1 {
		t.Errorf("the first token is %d", token)
	}
}

// revertWithNewerCopy rolls back all three members. Members 2 and 3 then grant some locks, and
// member 1, whose copy has more entries and perhaps a later term, is still down. Its ID gives it
// the first turn in an election.
func revertWithNewerCopy(t *testing.T, elections, grants int) *datedGroup {
	g := newDatedGroup(t, 3, core.NewestVersion)
	g.grant()
	copies := []*simdisk.Disk{g.copyOf(2), g.copyOf(3)}
	for range elections {
		leader := g.leader()
		g.cut[leader] = true
		g.grant()
		g.cut[leader] = false
		g.advance(2 * time.Second)
	}
	for range 5 {
		g.grant()
	}
	for i, disk := range append([]*simdisk.Disk{g.copyOf(1)}, copies...) {
		g.revert(uint64(i+1), disk)
	}
	g.restart(2)
	g.restart(3)
	for range grants {
		g.grant()
	}
	return g
}

func TestNewerCopyIsStopped(t *testing.T) {
	for elections := range 4 { // its term is lower than the new leader's, the same, or higher
		for _, grants := range []int{1, 20} { // its log is longer, or shorter
			g := revertWithNewerCopy(t, elections, grants)
			g.restart(1)
			for range 300 {
				g.advance(10 * time.Millisecond)
				if g.member(2).node.Leader() == 1 {
					t.Fatalf("%d elections, %d grants: the newer copy was elected", elections, grants)
				}
			}
			if err := g.member(1).err; !errors.Is(err, replica.ErrRolledBack) || len(g.reports) != 1 {
				t.Errorf("%d elections, %d grants: it ends with %v, and the leader reports %v", elections, grants, err, g.reports)
			}
			if err := errors.Join(g.member(2).err, g.member(3).err); err != nil {
				t.Errorf("%d elections, %d grants: %v", elections, grants, err)
			}
		}
	}
}

// A member of release 0.3 sends no history, so only its acknowledgement gives it away.
func TestAcknowledgementBeyondTheLogDoesNotCount(t *testing.T) {
	g := revertWithNewerCopy(t, 0, 1)
	g.alter = func(_ uint64, data []byte) []byte {
		m := &dlmv1.PeerMessage{}
		g.member(1).ok(m.UnmarshalVT(data))
		m.History = nil
		data, _ = m.MarshalVT()
		return data
	}
	leader := g.leader()
	session := g.open(leader, 99, 99)
	g.restart(1)
	g.advance(time.Second)
	g.crash(5 - leader)
	g.member(leader).node.Receive(g.now, 99, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{acquire(session, 1, "on one disk")}})
	g.advance(time.Second)
	for _, a := range g.member(leader).answers(99) {
		if a.GetToken() != 0 {
			t.Errorf("granted without a quorum: %v", a)
		}
	}
	if len(g.reports) != 1 {
		t.Errorf("the leader reports %v", g.reports)
	}
}

package replica_test

import (
	"errors"
	"fmt"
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
	return newDatedGroupWith(t, size, replica.Config{BatchVersion: version, OldestVersion: version})
}

func newDatedGroupWith(t *testing.T, size int, cfg replica.Config) *datedGroup {
	g := &datedGroup{group: &group{}}
	cfg.StartChance = 1
	cfg.WallMillis = func() int64 { return 1_800_000_000_000 + g.now.Milliseconds() }
	cfg.ObserveRollback = func(err error) { g.reports = append(g.reports, err) }
	g.group = newGroup(t, size, cfg)
	return g
}

// grant takes a new lock in a new session.
func (g *datedGroup) grant() (session, token uint64) {
	g.t.Helper()
	leader := g.leader()
	g.conns++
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

// replaceLeader cuts the leader off until the others have granted a lock.
func (g *datedGroup) replaceLeader() {
	leader := g.leader()
	g.cut[leader] = true
	g.grant()
	g.cut[leader] = false
	g.advance(2 * time.Second)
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

// revertWithNewerCopy rolls back all three members. Members 2 and 3 then grant some locks, and
// member 1, whose copy has more entries and perhaps a later term, is still down. Its ID gives it
// the first turn in an election.
func revertWithNewerCopy(t *testing.T, elections, grants int) *datedGroup {
	g := newDatedGroup(t, 3, core.NewestVersion)
	g.grant()
	copies := []*simdisk.Disk{g.copyOf(2), g.copyOf(3)}
	for range elections {
		g.replaceLeader()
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
			t.Run(fmt.Sprintf("%d elections, %d grants", elections, grants), func(t *testing.T) {
				revertWithNewerCopy(t, elections, grants).wantNewerCopyStopped()
			})
		}
	}
}

// Without a leader, the newer copy has the first turn in the election, and the longer log.
func TestNewerCopyIsNotElected(t *testing.T) {
	for elections := range 4 {
		t.Run(fmt.Sprint(elections, " elections"), func(t *testing.T) {
			revertWithNewerCopy(t, elections, 1).wantNewerCopyNotElected()
		})
	}
}

// wantNewerCopyNotElected starts member 1 while the leader is cut off. The other voter can elect nobody else.
func (g *datedGroup) wantNewerCopyNotElected() {
	g.t.Helper()
	leader := g.leader()
	voter := g.member(5 - leader)
	g.cut[leader] = true
	g.restart(1)
	for range 300 {
		g.advance(10 * time.Millisecond)
		if voter.node.Leader() == 1 {
			g.t.Fatal("the newer copy was elected")
		}
	}
}

// wantNewerCopyStopped starts member 1, which has entries that the others have lost.
func (g *datedGroup) wantNewerCopyStopped() {
	g.t.Helper()
	g.restart(1)
	for range 300 {
		g.advance(10 * time.Millisecond)
		if g.member(2).node.Leader() == 1 {
			g.t.Fatal("the newer copy was elected")
		}
	}
	if err := g.member(1).err; !errors.Is(err, replica.ErrRolledBack) || len(g.reports) != 1 {
		g.t.Errorf("it ends with %v, and the leader reports %v", err, g.reports)
	}
	if err := errors.Join(g.member(2).err, g.member(3).err); err != nil {
		g.t.Error(err)
	}
}

// twinHistories returns a function that stops member 1, and restarts the others from the same
// copies each time. The same steps then give entries with the same indexes, terms and stamps.
func (g *datedGroup) twinHistories() (begin func()) {
	g.grant()
	g.advance(2 * time.Second)
	copies := []*simdisk.Disk{g.copyOf(2), g.copyOf(3)}
	return func() {
		g.crash(1)
		g.now = g.now.Truncate(time.Minute) + time.Minute
		for i, disk := range copies {
			g.revert(uint64(i+2), disk.Clone(rand.NewPCG(1, 2)))
			g.restart(uint64(i + 2))
		}
		g.leader()
	}
}

func TestNewerCopyWithTheSameStampsIsStopped(t *testing.T) {
	for _, elections := range []int{0, 3} { // it follows the leader, or deposes it
		t.Run(fmt.Sprint(elections, " elections"), func(t *testing.T) {
			g := newDatedGroup(t, 3, core.NewestVersion)
			begin := g.twinHistories()
			begin()
			g.grant()
			g.restart(1)
			g.advance(2 * time.Second)
			for range elections {
				g.replaceLeader()
			}
			begin()
			g.grant()
			g.wantNewerCopyStopped()
		})
	}
}

// revertWithCompactedCopy is like revertWithNewerCopy, but the log of member 1 no longer has the
// entry that the voters have applied last.
func revertWithCompactedCopy(t *testing.T) *datedGroup {
	g := newDatedGroupWith(t, 3, replica.Config{SnapshotBytes: 4 << 10})
	begin := g.twinHistories()
	for range 3 {
		g.replaceLeader()
	}
	for range 100 {
		g.grant()
	}
	begin()
	g.grant()
	return g
}

func TestNewerCopyWithALaterSnapshotIsStopped(t *testing.T) {
	revertWithCompactedCopy(t).wantNewerCopyStopped()
}

func TestNewerCopyWithALaterSnapshotIsNotElected(t *testing.T) {
	revertWithCompactedCopy(t).wantNewerCopyNotElected()
}

// Without a history, only its acknowledgement gives the member away.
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

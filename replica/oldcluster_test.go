package replica_test

import (
	"errors"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

// oldCluster is three members whose log has only a version that is no longer written.
type oldCluster struct {
	*group
	session uint64
	version uint64
}

func newOldCluster(t *testing.T) oldCluster { return newOldClusterOf(t, core.OldestWritten-1) }

func newOldClusterOf(t *testing.T, version uint64) oldCluster {
	g := newGroup(t, 3, replica.Config{BatchVersion: version})
	leader := g.leader()
	s := g.open(leader, 1, 1)
	g.call(leader, 1, acquire(s, 1, "l"))
	g.advance(time.Second)
	return oldCluster{g, s, version}
}

// install restarts a member with a program that supports a batch version.
func (g oldCluster) install(id, version uint64) {
	g.crash(id)
	g.member(id).cfg.BatchVersion, g.member(id).err = version, nil
	g.restart(id)
}

// dropReports loses the reports for which drop returns true.
func (g oldCluster) dropReports(drop func(to uint64) bool) {
	g.alter = func(to uint64, data []byte) []byte {
		if m := new(dlmv1.PeerMessage); m.UnmarshalVT(data) == nil && m.GetReport() != nil && drop(to) {
			return nil
		}
		return data
	}
}

// wantWayBack requires that the upgraded member has stopped with advice, that no member has a newer
// version, and that all three serve once it runs the earlier release again.
func (g oldCluster) wantWayBack(upgraded uint64) {
	g.t.Helper()
	if err := g.member(upgraded).err; !errors.Is(err, replica.ErrOldCluster) {
		g.t.Fatalf("the upgraded member ends with %v", err)
	}
	g.alter = nil
	g.install(upgraded, g.version)
	g.advance(3 * time.Second)
	g.open(g.leader(), 9, 9)
	g.advance(time.Second)
	for i, m := range g.members {
		if got := m.node.Core().Version(); m.err != nil || got >= core.OldestWritten {
			g.t.Errorf("member %d has version %d, and ends with %v", i+1, got, m.err)
		}
	}
}

func TestFollowerOfAnIdleOldLeaderStops(t *testing.T) {
	g := newOldCluster(t)
	follower := g.leader()%3 + 1
	g.install(follower, core.NewestVersion)
	g.advance(2 * time.Second) // too short for an entry that only logs the time
	g.wantWayBack(follower)
}

// The leader's own report says nothing about a third member that holds the version back.
func TestFollowerStopsAtAnOldEntryOfItsLeader(t *testing.T) {
	g := newOldClusterOf(t, core.OldestFollowed-1)
	leader := g.leader()
	follower := leader%3 + 1
	g.dropReports(func(to uint64) bool { return to == follower })
	g.install(follower, core.NewestVersion)
	g.advance(time.Second)
	g.call(leader, 1, acquire(g.session, 2, "m"))
	g.advance(time.Second)
	g.wantWayBack(follower)
}

// A new cluster of the last release gets its first request while a member is down for its upgrade.
// The leader lacks that member's report, and writes its oldest version.
func TestUpgradedMemberFollowsANewClusterOfTheLastRelease(t *testing.T) {
	const lastRelease = core.NewestVersion - 1
	g := newOldClusterOf(t, core.OldestFollowed) // that release's first snapshot has this version too
	g.crash(3)
	for _, id := range []uint64{1, 2} {
		g.member(id).cfg.OldestVersion = core.OldestFollowed
		g.install(id, lastRelease)
	}
	leader := g.leader()
	s := g.open(leader, 2, 2)
	if got := g.member(leader).node.Core().Version(); got != core.OldestFollowed {
		t.Fatalf("the cluster begins with version %d", got)
	}
	g.install(3, core.NewestVersion)
	g.advance(3 * time.Second)
	g.call(leader, 2, acquire(s, 1, "m"))
	g.advance(time.Second)
	for i, m := range g.members {
		if got := m.node.Core().Version(); m.err != nil || got != lastRelease {
			t.Errorf("member %d has version %d, and ends with %v", i+1, got, m.err)
		}
	}
}

// The upgraded member wins an election before it has heard of the others' version.
func TestLeaderOfOldMembersWritesNothing(t *testing.T) {
	g := newOldCluster(t)
	g.dropReports(func(uint64) bool { return true })
	g.install(1, core.NewestVersion)
	g.install(2, core.OldestWritten-1)
	g.install(3, core.OldestWritten-1)
	if leader := g.leader(); leader != 1 {
		t.Fatalf("member %d leads", leader)
	}
	g.member(1).node.Connect(g.now, 2)
	g.member(1).node.Receive(g.now, 2, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{acquire(g.session, 2, "m")}})
	g.advance(time.Second)
	g.alter = nil
	g.advance(2 * time.Second)
	g.wantWayBack(1)
}

// A snapshot would have a format that the earlier release cannot open.
func TestOldLogGetsNoSnapshotBeforeTheFirstBatch(t *testing.T) {
	g := newOldCluster(t)
	for id := range uint64(3) {
		g.crash(id + 1)
		g.member(id + 1).cfg.SnapshotBytes = 1
	}
	g.install(1, core.NewestVersion)
	g.advance(3 * time.Second)
	m := g.member(1)
	if m.node.Core().Version() != core.OldestWritten-1 {
		t.Fatalf("the log was not replayed: version %d", m.node.Core().Version())
	}
	if n := m.node.Stats().Snapshots; n != 0 {
		t.Errorf("%d snapshots were taken", n)
	}
}

// One member lacks old entries, which it gets from the new leader.
func TestStoppedOldClusterStartsWhole(t *testing.T) {
	g := newOldCluster(t)
	leader := g.leader()
	g.crash(leader%3 + 1)
	granted := g.call(leader, 1, acquire(g.session, 2, "m"))
	for id := range uint64(3) {
		g.install(id+1, core.NewestVersion)
	}
	g.advance(3 * time.Second)
	leader = g.leader()
	g.open(leader, 2, 2)
	if again := g.call(leader, 2, acquire(g.session, 2, "m")); again.GetToken() == 0 || again.GetToken() != granted.GetToken() {
		t.Errorf("the repeat gets %v, the original got %v", again, granted)
	}
	g.advance(time.Second)
	for i, m := range g.members {
		if got := m.node.Core().Version(); m.err != nil || got != core.NewestVersion {
			t.Errorf("member %d has version %d, and ends with %v", i+1, got, m.err)
		}
	}
}

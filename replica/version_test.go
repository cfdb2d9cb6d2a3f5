package replica_test

import (
	"testing"
	"time"

	"dlm/core"
	"dlm/replica"
)

// While members are upgraded one after the other, the group writes what all of them apply, whoever leads; and the newer version once all do.
func TestVersionFollowsTheLastMember(t *testing.T) {
	t.Run("1 to 2", func(t *testing.T) { upgradeMembers(t, core.Version1, core.Version2, core.Version1) })
	t.Run("2 to 3, by default", func(t *testing.T) { upgradeMembers(t, core.Version2, core.Version3, 0) })
	t.Run("3 to 4, by default", func(t *testing.T) { upgradeMembers(t, core.Version3, core.Version4, 0) })
	t.Run("2 to 4, by default", func(t *testing.T) { upgradeMembers(t, core.Version2, core.Version4, 0) })
}

func upgradeMembers(t *testing.T, from, to, oldest uint64) {
	g := newGroup(t, 3, replica.Config{BatchVersion: from})
	leader := g.leader()
	s := g.open(leader, 1, 1)
	for i, want := range []uint64{from, from, to} {
		id := uint64(i + 1)
		g.crash(id)
		g.member(id).cfg.BatchVersion, g.member(id).cfg.OldestVersion = to, oldest
		g.advance(time.Second)
		g.restart(id)
		g.advance(3 * time.Second)
		leader = g.leader()
		g.member(leader).node.Connect(g.now, 10+id)
		g.call(leader, 10+id, acquire(s, id, string(rune('a'+i))))
		g.advance(time.Second)
		for j, m := range g.members {
			if got := m.node.Core().Version(); m.err != nil || got != want {
				t.Errorf("%d members are upgraded: member %d has applied version %d, wanted %d; it ended with %v", i+1, j+1, got, want, m.err)
			}
		}
	}
}

package replica_test

import (
	"testing"
	"time"

	"dlm/replica"
)

// The time that an idle leader has counted is passed on to the next one, and never more than that.
func TestNextLeaderResumesTime(t *testing.T) {
	const idle = 9 * time.Second
	for _, c := range []struct {
		name  string
		leave func(g *group, leader uint64)
		lost  time.Duration
	}{
		{"stop", func(g *group, leader uint64) { g.member(leader).node.Stop() }, 0},
		{"crash", (*group).crash, 5 * time.Second},
		{"transfer", func(g *group, leader uint64) {
			_, err := g.member(leader).node.TransferLead(g.now, leader, 0)
			g.member(leader).ok(err)
		}, 0},
	} {
		g := newGroup(t, 3, replica.Config{})
		first := g.leader()
		g.open(first, 1, 1)
		opened := g.member(first).node.Core().Now()
		g.advance(idle)
		c.leave(g, first)
		g.advance(50 * time.Millisecond)
		g.down[first] = true
		if counted := time.Duration(g.member(g.leader()).node.Core().Now() - opened); counted < idle-c.lost || counted > idle+50*time.Millisecond {
			t.Errorf("%s: the next leader counts %v of %v", c.name, counted, idle)
		}
	}
}

// A server that is alone has no ticks, so its last reading of the clock may be old when it stops.
func TestSingleServerLogsTimeAtStop(t *testing.T) {
	m := newMember(t, replica.Config{})
	m.open(1, 1)
	opened := m.node.Core().Now()
	m.now += 3 * time.Second
	m.node.Stop()
	m.settle()
	if counted := time.Duration(m.node.Core().Now() - opened); counted < 3*time.Second || !m.node.Idle() {
		t.Errorf("it has logged %v of 3 s; idle: %v", counted, m.node.Idle())
	}
}

// Without sessions there is no lease to count, so neither time nor a stop makes the leader write.
func TestNoStampsWithoutDeadlines(t *testing.T) {
	g := newGroup(t, 1, replica.Config{})
	m := g.member(g.leader())
	g.advance(2 * time.Second)
	logs := m.logs
	g.advance(20 * time.Second)
	m.node.Stop()
	g.advance(time.Second)
	if m.logs != logs {
		t.Errorf("%d writes", m.logs-logs)
	}
}

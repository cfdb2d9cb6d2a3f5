package sim

import (
	"math/bits"
	"time"

	"dlm/netsim"
	"dlm/sim/plan"
)

// leaderWatch checks that a group has a leader that commits whenever it can (L5): as soon as some majority has been whole for a while, whatever befalls
// the others. A majority is whole if its servers run and hear all of each other's messages, both ways.
type leaderWatch struct {
	w       watcher
	servers int
	whole   []time.Duration // by set of servers: since when it is, 0 = it is not
	led     time.Duration   // when somebody led last
	applied uint64          // by the leader at the last look
	// quorum says which sets of servers are a majority; nil: those with more than half of them.
	quorum func(set int) bool
}

// lookEvery is how often it looks. leaderlessMost is the longest that a whole majority may be without a leader: timeouts, votes that are
// split, and losses on a bad network.
const (
	lookEvery      = 100 * time.Millisecond
	leaderlessMost = 8 * time.Second
)

// look takes the state of the group. hears says whether one server hears another; of a server and itself, whether it is well.
func (l *leaderWatch) look(now time.Duration, led bool, hears func(a, b int) bool) {
	if led {
		l.led = now
	}
	if l.whole == nil {
		l.whole = make([]time.Duration, 1<<l.servers)
	}
	var heard [8]int // by server: the set of those that it hears
	for a := range l.servers {
		for b := range l.servers {
			if hears(a, b) {
				heard[a] |= 1 << b
			}
		}
	}
	for set := range l.whole {
		if l.quorum == nil && bits.OnesCount(uint(set)) != l.servers/2+1 {
			continue
		}
		whole := l.quorum == nil || l.quorum(set)
		for a := range l.servers {
			whole = whole && (set>>a&1 == 0 || heard[a]&set == set)
		}
		switch {
		case !whole:
			l.whole[set] = 0
			continue
		case l.whole[set] == 0:
			l.whole[set] = now
		}
		l.w.checked("L5 majority")
		if now-max(l.whole[set], l.led) > leaderlessMost {
			l.w.fail("L5", "no leader has made progress for %v, and a majority of the servers (set %b) has been whole for %v", now-l.led, set, now-l.whole[set])
		}
	}
}

// watchLeader looks again and again, as long as faults strike.
func (w *World) watchLeader() {
	if w.healed || len(w.servers) == 1 {
		return
	}
	w.leading.look(w.sim.Now(), w.progresses(), func(a, b int) bool {
		if a == b {
			return w.servers[a].well()
		}
		impaired := w.impaired(w.servers[b], w.servers[a], func(*plan.Fault) bool { return true })
		return !impaired && !w.net.Blocked(netsim.Dialler(b), a, netsim.ToServer)
	})
	w.progress.look()
	w.sim.After(lookEvery, w.watchLeader)
}

// progresses reports whether there is a leader that has applied an entry since the last look, or
// that has none to apply.
func (w *World) progresses() bool {
	s := w.leader()
	if s == nil {
		return false
	}
	before := w.leading.applied
	w.leading.applied = s.node.Applied()
	next := w.made[s.node.Applied()+1]
	pending := s.log != nil || next.by == s && next.term == s.node.Term()
	return s.node.Applied() > before || !pending
}

// well says whether a server runs, and has a disk that can be written.
func (s *server) well() bool {
	now := s.w.sim.Now()
	return s.up && max(s.stalled, s.stuck, s.disks.slowUntil) <= now && s.disks.latency() == 0 && !s.disk.Limited()
}

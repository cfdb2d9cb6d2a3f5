package placement

import "time"

// A leader is starved if other processes take its CPU time. This file decides when it transfers
// leadership for that reason.

const (
	// starvedDelay is the least wait for a processor for which a starved leader transfers leadership.
	starvedDelay = 100 * time.Millisecond
	// starvedGap is the longest interruption that does not end a period of starvation. The delay is
	// only sampled, and a sample that falls within the process's time slice shows none.
	starvedGap = time.Second
)

// starvation is a period in which the leader has been starved, and a quorum of the others has not.
type starvation struct {
	running     bool
	since, last time.Duration
}

// starved moves leadership if other processes have kept the leader waiting for a while, and a quorum
// of the others has clearly shorter delays.
func (m *Monitor) starved(now time.Duration, v *View, log Log) Move {
	prompt := v.majority(func(id uint64, p Peer) bool {
		return v.Healthy[id] && slower(log.Starved, max(p.Wait, p.Disk.Sync, 1))
	})
	if log.Starved < starvedDelay || prompt == nil {
		m.starving.running = m.starving.running && now < m.starving.last+starvedGap
		return Move{}
	}
	if !m.starving.running {
		m.starving = starvation{running: true, since: now}
	}
	m.starving.last = now
	if now < m.starving.since+persistence || !m.mayMove(now, v) {
		return Move{}
	}
	m.starving.since = now // a failed attempt is not repeated at once
	return Move{v.best(prompt), Starved}
}

// Starving reports whether the leader of a term is starved while others could do better. It should then
// neither ask them to extend their timeouts, nor compete with them if they depose it.
func (m *Monitor) Starving(term uint64) bool { return term == m.term && m.starving.running }

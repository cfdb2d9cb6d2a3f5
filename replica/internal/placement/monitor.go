package placement

import (
	"cmp"
	"slices"
	"time"
)

const (
	// minStall is how long a write must be pending to count as stalled.
	minStall = 500 * time.Millisecond
	// maxStallLag is the longest that a leader waits for a write that a quorum has finished.
	maxStallLag = 2 * time.Second
	// A disk must be worse for persistence before leadership moves. A slow one must also finish
	// persistentWrites meanwhile, because old measurements say nothing about an idle disk.
	persistence      = 3 * time.Second
	persistentWrites = 5
	// After a move away from a slow disk, no leader makes another for a cooldown. It doubles with
	// each of a member's moves, in case the leader's own work is what slows disks down.
	minCooldown = 30 * time.Second
	maxCooldown = 8 * time.Minute
	// Grace is how long a voter may be out of service before a spare takes its vote. It outlasts
	// the restart of a process, and can be short because a demoted member loses nothing.
	Grace = 15 * time.Second
)

// Reason says why leadership moves. The values appear in logs and metrics.
type Reason string

// The reasons.
const (
	Stalled Reason = "stalled" // a write does not finish
	Full    Reason = "full"    // the leader refuses requests for lack of space
	Slow    Reason = "slow"    // writes take much longer than on other members
)

// Move is a decision to transfer leadership. To is 0 if leadership stays.
type Move struct {
	To     uint64
	Reason Reason
}

// Log is the state of the leader's own log.
type Log struct {
	Latency *Latency
	Last    uint64        // the index of its last entry, whether written or not
	Synced  uint64        // the index of its last durable entry
	Busy    bool          // a write is in flight,
	Begun   time.Duration // since this time
	Full    bool          // the last write did not fit
}

// NeedsEntry reports whether the leader should log an empty batch to try the other disks. A write
// without entries has no counterpart on the followers, so their acknowledgements cannot show
// whether its stall is the only one.
func (l Log) NeedsEntry(now time.Duration) bool {
	return l.Busy && l.Synced >= l.Last && now-l.Begun >= max(LongWrite, slowFactor*l.Latency.Usual())
}

// Monitor follows the cluster over time, and decides what one View cannot: whether the leader's
// disk is persistently worse than the others', and which members stay out of service. The zero value
// is ready for use. It is not safe for concurrent use.
type Monitor struct {
	term    uint64
	outages map[uint64]outage

	overtaken overtaken
	worse     streak

	cooldown    time.Duration // the length of the last one
	cooldownEnd time.Duration
	movedIn     uint64 // the term in which it began
}

// outage is how long a member has been silent, or behind without making progress.
type outage struct {
	length time.Duration
	match  uint64
}

// overtaken records when a quorum had acknowledged the write that the leader began at begun.
type overtaken struct {
	known     bool
	begun, at time.Duration
}

// streak is an unbroken period in which a quorum has had better disks than the leader.
type streak struct {
	running bool
	since   time.Duration
	writes  int // the leader's count at that time
}

// Tick is called by the leader of a term once per tick, and returns where leadership should go. If
// the transfer fails, a later call returns a move again.
func (m *Monitor) Tick(now, tick time.Duration, term uint64, v *View, log Log) Move {
	if term != m.term {
		m.term, m.outages, m.overtaken, m.worse = term, nil, overtaken{}, streak{}
	}
	m.countOutages(tick, v)
	if move := m.blocked(now, v, log); move.To != 0 {
		return move
	}
	return m.outclassed(now, v, log)
}

// countOutages counts ticks and not time, so that a leader that was frozen blames nobody for it. A
// member that lags but advances is in service: it may only be far away.
func (m *Monitor) countOutages(tick time.Duration, v *View) {
	outages := map[uint64]outage{}
	for _, id := range v.Voters {
		switch p, before := v.Peers[id], m.outages[id]; {
		case v.Healthy[id]:
		case p.Responds && p.Match > before.match:
			outages[id] = outage{match: p.Match}
		default:
			outages[id] = outage{before.length + tick, p.Match}
		}
	}
	m.outages = outages
}

// Dead reports whether a voter has been out of service for Grace, as seen by the leader of a term.
func (m *Monitor) Dead(term, id uint64) bool { return term == m.term && m.outages[id].length >= Grace }

// blocked moves leadership at once if the leader cannot write what a quorum has written. Reports
// are up to a second old, but acknowledgements show that the other disks work now.
func (m *Monitor) blocked(now time.Duration, v *View, log Log) Move {
	if !log.Busy && !log.Full {
		return Move{}
	}
	own := v.Peers[v.Self].Disk
	ahead := v.majority(func(_ uint64, p Peer) bool { return p.Match >= log.Last && (!log.Full || p.Disk.Level < own.Level) })
	if ahead == nil {
		return Move{}
	}
	if log.Full {
		return Move{v.best(ahead), Full}
	}
	if !m.overtaken.known || m.overtaken.begun != log.Begun {
		m.overtaken = overtaken{true, log.Begun, now}
	}
	// Equally slow disks finish at slightly different times, so the leader has to be far behind:
	// behind this write of the others, and behind their usual ones.
	pending, theirs := now-log.Begun, m.overtaken.at-log.Begun
	if pending < minStall || pending-theirs < min((slowFactor-1)*theirs, maxStallLag) {
		return Move{}
	}
	ahead = v.majority(func(_ uint64, p Peer) bool {
		return p.Match >= log.Last && pending > slowFactor*cmp.Or(p.Disk.Sync, log.Latency.Usual())
	})
	return Move{v.best(ahead), Stalled}
}

// outclassed moves leadership if a quorum has had clearly better disks for a while.
func (m *Monitor) outclassed(now time.Duration, v *View, log Log) Move {
	own := Disk{v.Peers[v.Self].Disk.Level, log.Latency.Usual()}
	better := v.majority(func(id uint64, p Peer) bool { return v.Healthy[id] && own.worse(p.Disk) })
	if better == nil {
		m.worse = streak{}
		return Move{}
	}
	if !m.worse.running {
		m.worse = streak{true, now, log.Latency.count}
	}
	to := v.best(better)
	move := Move{to, Slow}
	switch {
	case now < m.worse.since+persistence:
		return Move{}
	case v.Peers[to].Disk.Level < own.Level:
		move.Reason = Full
	case log.Latency.count < m.worse.writes+persistentWrites:
		return Move{}
	case m.movedIn == m.term: // the last attempt has failed
	case m.coolingDown(now, v):
		return Move{}
	default:
		m.beginCooldown(now)
	}
	m.worse = streak{} // requests wait during an attempt, so a failed one is not repeated at once
	return move
}

func (m *Monitor) coolingDown(now time.Duration, v *View) bool {
	return m.Cooldown(now) > 0 || slices.ContainsFunc(slices.Concat(v.Voters, v.Learners), func(id uint64) bool { return v.Peers[id].Cooldown > 0 })
}

func (m *Monitor) beginCooldown(now time.Duration) {
	if now > m.cooldownEnd+4*maxCooldown {
		m.cooldown = 0 // the last move had another cause
	}
	m.cooldown = min(max(2*m.cooldown, minCooldown), maxCooldown)
	m.cooldownEnd, m.movedIn = now+m.cooldown, m.term
}

// Cooldown returns what is left of the cooldown that this member has begun. Later leaders respect it.
func (m *Monitor) Cooldown(now time.Duration) time.Duration {
	if m.cooldown == 0 {
		return 0
	}
	return max(0, m.cooldownEnd-now)
}

package placement

import (
	"slices"
	"time"
)

const (
	// persistence is how long the leader's disk must be worse than the others' before leadership moves.
	// A slow disk must also finish persistentWrites writes meanwhile, because old measurements say
	// nothing about an idle disk.
	persistence      = 3 * time.Second
	persistentWrites = 5
	// writeWaits is how often a write may wait for a processor, on its way to the disk and back.
	writeWaits = 4
	// After leadership has moved because of a slow disk or a lack of CPU time, no leader moves it for
	// those reasons during a cooldown. The cooldown doubles with each of a member's moves, in case the
	// leader's own work is what slows disks down.
	minCooldown = 30 * time.Second
	maxCooldown = 8 * time.Minute
	// Grace is how long a voter may be out of service before a learner (a spare) takes its vote. It
	// outlasts the restart of a process, and can be short because a demoted member loses nothing.
	Grace = 15 * time.Second
	// steadyAfter is how long a learner must be healthy before it takes a vote from a healthy spare.
	steadyAfter = 10 * time.Second
	// lostAfter is how long a member may be out of service, while a server of another name has its
	// address, before it is removed. That cannot be undone, so it outlasts the reboot of a machine.
	lostAfter = 10 * time.Minute
)

// Reason says why leadership moves. The values appear in logs and metrics.
type Reason string

// The reasons.
const (
	Stalled Reason = "stalled" // a write does not finish
	Full    Reason = "full"    // the leader refuses requests for lack of space
	Slow    Reason = "slow"    // writes take much longer than on other members
	Blocked Reason = "blocked" // entries reach no quorum, not even the successor
	Starved Reason = "starved" // other processes take the leader's CPU time
	Spare   Reason = "spare"   // the leader stood in for a voter that has recovered
)

// Move is a decision to transfer leadership. To is 0 if leadership stays.
type Move struct {
	To     uint64
	Reason Reason
}

// Monitor follows the cluster over time, and decides what one View cannot: whether the leader is
// stalled or starved, whether its disk is persistently worse than the others', and which members stay in or out
// of service. The zero value is ready for use. It is not safe for concurrent use.
type Monitor struct {
	term     uint64
	service  map[uint64]Service
	stall    stall
	worse    streak
	starving starvation

	halvings  int           // how often the assumed bandwidth (thinLink) has been halved
	blockedAt time.Duration // when thinLink was last halved

	// These describe this member's last transfer of leadership for the reason Blocked.
	blockedIn, blockedAfter uint64 // its term and applied index
	blockedBytes            int    // Log.Bytes at that time

	cooldown    time.Duration // the length of the last cooldown
	cooldownEnd time.Duration
	movedIn     uint64 // the term in which that cooldown began
}

// Service is how long a member has been in or out of service, as one leader has observed it.
type Service struct {
	Healthy time.Duration // how long it has been healthy
	Out     time.Duration // how long it has been silent, or behind without making progress
	match   uint64
}

// streak is an unbroken period in which a quorum has had better disks than the leader.
type streak struct {
	running bool
	since   time.Duration
	writes  int // the leader's number of writes when the period began
}

// Tick is called by the leader of a term once per tick, and returns where leadership should go. If
// the transfer fails, a later call returns a move again.
func (m *Monitor) Tick(now, tick time.Duration, term uint64, v *View, log Log) Move {
	if term != m.term {
		m.term, m.service, m.stall = term, nil, stall{}
		m.worse, m.starving = streak{}, starvation{}
	}
	if now > m.blockedAt+maxCooldown {
		m.halvings = 0
	}
	m.countService(tick, v)
	m.stall.count(tick, log)
	if v.Transferring {
		return Move{}
	}
	if move := m.stalled(now, v, log); move.To != 0 {
		return move
	}
	if move := m.starved(now, v, log); move.To != 0 {
		return move
	}
	if _, juniorVoter := v.senioritySwap(); juniorVoter == v.Self {
		return Move{v.Successor(), Spare}
	}
	return m.outclassed(now, v, log)
}

// countService counts ticks and not time, so that a pause of the leader does not count against the
// members. A member that lags but advances is not out of service: it may only be slow.
func (m *Monitor) countService(tick time.Duration, v *View) {
	service := map[uint64]Service{}
	for _, id := range slices.Concat(v.Voters, v.Learners) {
		p, before := v.Peers[id], m.service[id]
		s := Service{match: p.Match}
		switch {
		case v.Healthy[id]:
			s.Healthy = before.Healthy + tick
		case p.Responds && p.Match > before.match:
		default:
			s.Out = before.Out + tick
		}
		service[id] = s
	}
	m.service = service
}

// Service returns the members' records under the leader of a term. The caller must not change them.
func (m *Monitor) Service(term uint64) map[uint64]Service {
	if term != m.term {
		return nil
	}
	return m.service
}

// outclassed moves leadership if a quorum has had clearly better disks for a while.
func (m *Monitor) outclassed(now time.Duration, v *View, log Log) Move {
	own := Disk{v.Peers[v.Self].Disk.Level, log.Latency.Usual()}
	if log.Delay >= slowMargin {
		own.Sync = max(own.Sync-writeWaits*log.Delay, 0) // the rest may be waits for a processor
	}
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
	case !m.mayMove(now, v):
		return Move{}
	}
	m.worse = streak{} // requests wait during an attempt, so a failed one is not repeated at once
	return move
}

// mayMove reports whether the cooldown allows a move, and if so begins the next one.
func (m *Monitor) mayMove(now time.Duration, v *View) bool {
	if m.movedIn == m.term {
		return true // a retry of this term's failed attempt
	}
	if m.coolingDown(now, v) {
		return false
	}
	m.beginCooldown(now)
	return true
}

func (m *Monitor) coolingDown(now time.Duration, v *View) bool {
	hasCooldown := func(id uint64) bool { return v.Peers[id].Cooldown > 0 }
	return m.Cooldown(now) > 0 || slices.ContainsFunc(slices.Concat(v.Voters, v.Learners), hasCooldown)
}

func (m *Monitor) beginCooldown(now time.Duration) {
	if now > m.cooldownEnd+4*maxCooldown {
		m.cooldown = 0 // the last move was long ago and had another cause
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

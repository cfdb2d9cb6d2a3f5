package placement

import (
	"cmp"
	"slices"
	"time"
)

// A leader is stalled while its log makes no progress, whatever the reason. It transfers leadership
// only on evidence that a quorum of the others can do better. There are two kinds of evidence:
//
//  1. They have acknowledged its whole log, and only its own disk is missing.
//  2. A probe has travelled from one of them to the rest and back, along the path that entries would
//     take.

const (
	// minStall is how long a leader waits for its own disk, and probeEvery is how long it waits for the
	// others before it probes. TCP retransmits a lost packet twice within the latter.
	minStall   = 500 * time.Millisecond
	probeEvery = time.Second
	// thinLink is the lowest bandwidth, in bytes per second, that the leader allows for when it waits
	// for large entries to arrive. A successor's links may be equally slow, so the value is halved each
	// time that this member has recently given up leadership as Blocked.
	thinLink    = 256 << 10
	maxHalvings = 4
	// minOrphaned is how long Log.Orphaned must last before it counts. A client that only switches
	// connections is disconnected too, but usually for less than that.
	minOrphaned = time.Second
)

// Log is the state of the leader's own log.
type Log struct {
	Latency *Latency
	Last    uint64        // the index of its last entry, whether written or not
	Applied uint64        // the index of the last entry that a quorum and the leader have written
	Bytes   int           // about how much has to reach a follower before the next commit
	Busy    bool          // a write is in flight
	Begun   time.Duration // when the latest write began
	Full    bool          // the last write did not fit
	// Delay is how long work waits for a processor. It lengthens every write and every commit, but
	// would do the same to a successor, because the load follows leadership.
	Delay time.Duration
	// Starved is how long work waits because of other processes. A successor would not wait for those.
	Starved time.Duration
	// Orphaned means that the clients of the largest uncommitted entry have disconnected.
	Orphaned bool
}

// NeedsEntry reports whether the leader should log an empty batch to test the followers' disks. A write
// without entries has no counterpart on the followers, so their acknowledgements cannot show whether
// its stall is the only one.
func (l Log) NeedsEntry(now time.Duration) bool {
	return l.Busy && l.Applied == l.Last && now-l.Begun >= max(LongWrite, slowFactor*l.Latency.Usual())
}

// writing reports whether the latest write began less than minStall ago. An entry can wait for two such
// writes in a row. The disk is then slow but not stalled, which Monitor.outclassed handles, at a
// limited rate. Busy does not matter, because a tick can come between the end of a write and the
// application of its entries.
func (l Log) writing(now time.Duration) bool { return now-l.Begun < minStall }

// Route is the path of a probe: from the leader to a possible successor (the candidate), on to another
// voter (the witness), and back the same way.
type Route struct{ Candidate, Witness uint64 }

// stall is a period in which the leader has work to do, and applies no entry.
type stall struct {
	applied  uint64
	length   time.Duration // counted in ticks, so that a pause of the leader does not count
	probedAt time.Duration // the length at the last round of probes; 0 = there was none
	returned []Route       // the probes that have come back since
	tried    []uint64      // the successors that have not taken over
	orphaned time.Duration // how long Log.Orphaned has been true without a break
}

func (s *stall) count(tick time.Duration, log Log) {
	idle := log.Applied == log.Last && !log.Busy && !log.Full
	if idle || log.Applied != s.applied {
		*s = stall{applied: log.Applied}
		return
	}
	s.length += tick
	s.orphaned += tick
	if !log.Orphaned {
		s.orphaned = 0
	}
}

// Probes returns the probes that are due. The caller puts log.Applied into each, and passes that to
// Returned.
func (m *Monitor) Probes(v *View, log Log) (due []Route) {
	s := &m.stall
	farthest := time.Duration(0)
	for _, id := range v.Voters {
		farthest = max(farthest, v.Peers[id].RoundTrip)
	}
	transfer := time.Duration(log.Bytes) * time.Second / thinLink << m.halvings
	if s.length < probeEvery+max(s.probedAt, transfer+4*farthest) {
		return nil
	}
	s.probedAt, s.returned = s.length, nil
	for _, candidate := range v.others() {
		for _, witness := range v.others() {
			if witness != candidate {
				due = append(due, Route{candidate, witness})
			}
		}
	}
	return due
}

// MovedInVain reports whether this member gave up leadership in an earlier term because its entries
// reached no quorum (Blocked), and leads again. Only then must a probe also show that the winner of the
// next election could commit.
//
// Entries that were applied since then do not prove that the move helped: they may only have been small
// enough for a path that drops large packets. They make the result false only if the clients of the
// stalled requests have disconnected, so that nobody will repeat those.
//
// The result is false from minCooldown after the move, because a probe only approximates the winner's
// appends. It is also false with more than three voters, because a member that is on no probe's route
// may win.
func (m *Monitor) MovedInVain(now time.Duration, v *View) bool {
	if now >= m.blockedAt+minCooldown || len(v.Voters) > 3 || len(v.Outgoing) > 0 {
		return false
	}
	if m.stall.orphaned >= minOrphaned && m.blockedAfter != m.stall.applied {
		return false
	}
	return m.blockedIn != 0 && m.blockedIn < m.term
}

// Undelivered returns how many bytes this member could not replicate when it gave up leadership as
// Blocked, or 0 if that was more than minCooldown ago. Clients repeat those requests, so it would have
// to replicate as much if it led again.
func (m *Monitor) Undelivered(now time.Duration) (bytes int) {
	if now >= m.blockedAt+minCooldown {
		return 0
	}
	return m.blockedBytes
}

// HasMoved reports whether this member has given up leadership as Blocked in the current term.
func (m *Monitor) HasMoved() bool { return m.blockedIn == m.term }

// Returned records that a probe has come back. applied is the leader's applied index when it sent the
// probe.
func (m *Monitor) Returned(applied uint64, r Route) {
	if s := &m.stall; applied == s.applied && s.probedAt != 0 {
		s.returned = append(s.returned, r)
	}
}

// stalled moves leadership if a quorum of the others could have made progress meanwhile.
func (m *Monitor) stalled(now time.Duration, v *View, log Log) Move {
	s := &m.stall
	if s.length < minStall+slowFactor*log.Delay {
		return Move{}
	}
	// Equally slow disks finish at different times, so the leader has to be far behind.
	quicker := func(p Peer) bool { return s.length > slowFactor*cmp.Or(p.Disk.Sync, log.Latency.Usual()) }

	ahead := v.majority(func(_ uint64, p Peer) bool { return p.Responds && p.Match >= log.Last && quicker(p) })
	switch {
	case ahead != nil && log.Full:
		return Move{s.successor(v, ahead), Full}
	case ahead != nil && !log.writing(now):
		return Move{s.successor(v, ahead), Stalled}
	}

	able := slices.DeleteFunc(slices.Clone(v.Voters), func(candidate uint64) bool {
		reached := v.majority(func(id uint64, p Peer) bool {
			return quicker(p) && (id == candidate || slices.Contains(s.returned, Route{candidate, id}))
		})
		return !slices.Contains(reached, candidate)
	})
	if len(able) == 0 {
		return Move{}
	}
	s.returned = nil
	m.halvings, m.blockedAt = min(m.halvings+1, maxHalvings), now
	m.blockedIn, m.blockedAfter, m.blockedBytes = m.term, s.applied, log.Bytes
	return Move{s.successor(v, able), Blocked}
}

// successor returns the best candidate that has not been tried yet. Each gets a turn, because the best
// one may not receive the leader's messages.
func (s *stall) successor(v *View, candidates []uint64) uint64 {
	untried := slices.DeleteFunc(slices.Clone(candidates), func(id uint64) bool { return slices.Contains(s.tried, id) })
	if len(untried) == 0 {
		untried, s.tried = candidates, nil
	}
	to := v.best(untried)
	s.tried = append(s.tried, to)
	return to
}

// Package failure is a member's failure detector and election timer. It measures the round trips to
// the voters and their sync times, decides when the leader has failed, and schedules this member's
// campaigns. Raft's own timeouts are fixed at its start, so only a leader ticks Raft.
//
//	the leader's process has exited (Lost) --+
//	it has stepped down and campaigns (Lost) +
//	it was silent for too long (Tick) -------+--> forget it --> campaign in ID order until one wins
//
// The detector never calls Raft. Its caller reports ticks, messages and leader changes, and acts on
// the results. Forgetting the leader frees a member to vote, which Raft refuses while it knows one.
// Members that still hear the leader ignore pre-votes, so one mistaken follower does no harm and
// soon follows the leader again.
//
// timing.go has the measurements and the timeouts that follow from them, and campaign.go the rules
// by which one failure costs one election. starvation.go decides whether a slow server is overloaded by
// its clients, or starved of CPU time by other processes.
package failure

import (
	"slices"
	"time"
)

// ElectionTicks is the shortest election timeout, in ticks of replica.Config.Tick.
const ElectionTicks = 10

// For maxLate after a leader was reported to have exited, its heartbeats are assumed to have been
// delayed in transit. A heartbeat after that shows that the leader is alive.
const maxLate = 250 * time.Millisecond

// Detector is one member's knowledge of the health of the others. It is not safe for concurrent
// use.
type Detector struct {
	self   uint64
	tick   time.Duration
	origin time.Duration
	voters []uint64 // in the order in which they campaign
	peers  map[uint64]*peer
	syncs  samples // durations of this member's log writes

	leader uint64        // according to Raft; 0 = none
	silent int           // ticks since the leader's last message
	delay  time.Duration // recent wait for a processor (see Delayed); a decaying maximum

	exited   leadership    // the last leader that was seen to exit or step down
	exitedAt time.Duration // when that was seen
	vacancy  vacancy       // valid while leader is 0
	abstains time.Duration // this member does not campaign until then

	ticks    uint64        // since the start
	raftOwed time.Duration // time for which a leader has not ticked Raft yet

	pauses pauses
}

// peer is what is known of another member.
type peer struct {
	heard   bool   // it has sent a Raft message
	heardAt uint64 // the value of ticks at the last one
	lost    bool   // its process has exited since
	path
}

// leadership is one member's time as the leader of one term. It ends with the process, or when the
// member steps down: it can then lead only in a later term.
type leadership struct{ id, term uint64 }

// New returns the detector of member self, which starts now and is ticked at the given interval.
func New(self uint64, tick, now time.Duration) *Detector {
	d := &Detector{self: self, tick: tick, origin: now - 1, peers: map[uint64]*peer{}}
	d.openVacancy(now, 0)
	d.vacancy.campaignAt = now + ElectionTicks*tick // there may be a leader
	return d
}

// SetVoters records who votes. outgoing are the former voters of a joint configuration.
func (d *Detector) SetVoters(voters, outgoing []uint64) {
	d.voters = slices.Sorted(slices.Values(voters))
	for _, id := range slices.Sorted(slices.Values(outgoing)) {
		if !slices.Contains(voters, id) {
			d.voters = append(d.voters, id)
		}
	}
}

func (d *Detector) peer(id uint64) *peer {
	p := d.peers[id]
	if p == nil {
		p = &peer{}
		d.peers[id] = p
	}
	return p
}

// Leader returns the leader from the last LeaderChanged, or 0.
func (d *Detector) Leader() uint64 { return d.leader }

// Origin returns a clock reading just before the start. Pings carry the time since then, which is
// never 0 and does not depend on the machine's uptime.
func (d *Detector) Origin() time.Duration { return d.origin }

// Ticks returns the number of calls to Tick.
func (d *Detector) Ticks() uint64 { return d.ticks }

// LeaderChanged records Raft's current leader. If none is left, it schedules a campaign.
func (d *Detector) LeaderChanged(now time.Duration, leader uint64) {
	if leader == d.leader {
		return
	}
	former := d.leader
	d.leader, d.silent = leader, 0
	if leader == 0 {
		d.openVacancy(now, former)
	}
}

// Lost records that a member's process has exited in the given term. It returns true if that member
// is the leader; the caller must then make Raft forget it. The caller also uses Lost for a leader that
// has stepped down. That member does not stay marked as exited, because the caller next passes its
// message to Heard.
func (d *Detector) Lost(now time.Duration, id, term uint64) (leader bool) {
	d.peer(id).lost = true
	if id != d.leader {
		return false
	}
	d.exited, d.exitedAt = leadership{id, term}, now
	return true
}

// Exited reports whether a member was lost and has not been heard since.
func (d *Detector) Exited(id uint64) bool { return d.peer(id).lost }

// Pinged records a member's ping, which shows that its process runs. Followers send each other no Raft
// messages, so only this tells them that one has restarted and takes its turn to campaign again.
func (d *Detector) Pinged(from uint64) { d.peer(from).lost = false }

// Message is the kind of a Raft message, as far as it says something about a leader.
type Message int

// Only a leader sends heartbeats and appends. Other messages show that their sender runs, but not
// that it still leads: it may have restarted.
const (
	Other Message = iota
	Heartbeat
	Append
)

// Heard records a Raft message that Raft has already processed. The result is true for a late
// message from a leader that has exited: if Raft follows that leader again, it must be made to forget
// it once more. Only a heartbeat can refute the exit, because appends may have been queued for long.
func (d *Detector) Heard(now time.Duration, from, term uint64, kind Message) (late bool) {
	if kind != Other && d.exited == (leadership{from, term}) {
		if kind == Append || now < d.exitedAt+maxLate {
			return true
		}
		d.exited = leadership{}
	}
	p := d.peer(from)
	p.heard, p.heardAt, p.lost = true, d.ticks, false
	if from == d.leader && kind != Other {
		d.silent = 0
	}
	return false
}

// Tick counts one tick. It returns true if the leader has timed out; the caller must then make Raft
// forget it.
func (d *Detector) Tick() (timedOut bool) {
	d.ticks++
	if d.silent < ElectionTicks { // a longer silence is no sign that the leader has recovered
		d.delay = d.delay * (delayTicks - 1) / delayTicks
	}
	if d.leader == 0 || d.leader == d.self {
		return false
	}
	d.silent++
	return time.Duration(d.silent)*d.tick >= d.silenceLimit(d.RoundTrip(d.leader))
}

// Healthy reports whether a member was heard within the election timeout and has not exited since.
// Raft tracks this too, but resets it once per timeout.
func (d *Detector) Healthy(id uint64) bool {
	p := d.peer(id)
	return p.heard && !p.lost && time.Duration(d.ticks-p.heardAt)*d.tick <= d.silenceLimit(d.RoundTrip(id))
}

// SilentTicks returns the ticks since a member's last message. heard is false if it has sent none
// since the given value of Ticks.
func (d *Detector) SilentTicks(id, since uint64) (ticks uint64, heard bool) {
	p := d.peer(id)
	if !p.heard || p.heardAt < since {
		return 0, false
	}
	return d.ticks - p.heardAt, true
}

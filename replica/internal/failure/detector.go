// Package failure is a member's failure detector. It tracks which members respond, decides when the
// leader has failed, and schedules this member's campaigns. Raft alone would wait for one to two
// election timeouts.
//
//	the leader's process has exited (Lost) --+
//	it was silent for ElectionTicks (Tick) --+--> forget it --> campaign in ID order until one wins
//
// The detector never calls Raft. Its caller reports ticks, messages and leader changes, and acts on
// the results. Forgetting the leader frees a member to vote, which Raft refuses while it knows one.
// Members that still hear the leader ignore pre-votes, so one mistaken follower does no harm and
// soon follows the leader again.
package failure

import (
	"cmp"
	"slices"
	"time"
)

// ElectionTicks is the election timeout, in ticks of replica.Config.Tick. The detector suspects a
// leader after this much silence. Raft's own randomized timeout is one to two times as long.
const ElectionTicks = 10

// Detector is one member's knowledge of the health of the others. It is not safe for concurrent
// use.
type Detector struct {
	self   uint64
	leader uint64 // according to Raft; 0 = none
	term   uint64 // of the current or last leader
	silent int    // ticks since the leader's last message

	suspected   leadership    // the last one that was considered failed
	suspectedAt time.Duration // when it was suspected
	vacant      bool          // the last leader is gone, and no new one is known
	vacantSince time.Duration // when the vacancy began
	campaignAt  time.Duration // this member's next campaign
	rank        int           // the number of voters that campaign before this one

	syncs    [5]time.Duration    // durations of the latest log writes
	nextSync int                 // the index in syncs to overwrite next
	lost     map[uint64]struct{} // members whose process has exited

	ticks     uint64            // since the start
	lastHeard map[uint64]uint64 // the value of ticks at each member's last message
}

// leadership is one member's time as the leader of one term. It ends with the process: a restarted
// member can lead only in a later term.
type leadership struct{ id, term uint64 }

const (
	// maxLate is how long messages from a suspected leader count as late. A message after that
	// shows that the leader is alive.
	maxLate = 250 * time.Millisecond
	// campaignFor is how long a member repeats its campaign. After that a quorum is probably
	// missing, and Raft's own timeouts take over.
	campaignFor = time.Second
	// campaignGap plus three syncs is the time that an election may take, and so separates two
	// candidates.
	campaignGap = 10 * time.Millisecond
	// maxSync caps the estimated duration of a sync. defaultSync stands in for missing samples.
	maxSync     = 100 * time.Millisecond
	defaultSync = 3 * time.Millisecond
	// electionGrace is how long a member that has just voted refrains from campaigning. The
	// candidate was alive a moment ago, and on a busy machine needs much longer than its slot.
	electionGrace = 250 * time.Millisecond
)

// New returns the detector of member self.
func New(self uint64) *Detector {
	return &Detector{self: self, lost: map[uint64]struct{}{}, lastHeard: map[uint64]uint64{}}
}

// Leader returns the leader from the last LeaderChanged, or 0.
func (d *Detector) Leader() uint64 { return d.leader }

// Ticks returns the number of calls to Tick.
func (d *Detector) Ticks() uint64 { return d.ticks }

// Lost records that a member's process has exited. It returns true if that member is the leader;
// the caller must then call Suspect.
func (d *Detector) Lost(id uint64) (leader bool) {
	d.lost[id] = struct{}{}
	return id == d.leader
}

// Exited reports whether a member was lost and has not been heard since.
func (d *Detector) Exited(id uint64) bool {
	_, lost := d.lost[id]
	return lost
}

// Heard records a Raft message that Raft has already processed. voted says that it was a vote
// request which this member granted. The result is true for a late message from the suspected
// leader: Raft follows that leader again, and must be made to forget it once more.
func (d *Detector) Heard(now time.Duration, from, term uint64, voted bool) (late bool) {
	delete(d.lost, from)
	d.lastHeard[from] = d.ticks
	if from == d.leader {
		d.silent = 0
	}
	if voted {
		d.campaignAt = max(d.campaignAt, now+electionGrace) // a campaign now could depose the candidate
	}
	return d.suspected == (leadership{from, term}) && now < d.suspectedAt+maxLate
}

// Tick counts one tick. It returns true if the leader has timed out; the caller must then call
// Suspect.
func (d *Detector) Tick() (timedOut bool) {
	d.ticks++
	if d.leader == 0 || d.leader == d.self {
		d.silent = 0
		return false
	}
	d.silent++
	return d.silent >= ElectionTicks
}

// Suspect records that the leader of the given term is considered failed. The caller must make Raft
// forget that leader.
func (d *Detector) Suspect(now time.Duration, term uint64) {
	d.suspected, d.suspectedAt, d.silent = leadership{d.leader, term}, now, 0
}

// RaftState is what LeaderChanged needs to know of Raft.
type RaftState struct {
	Leader, Term, Vote uint64
	Voters             []uint64
	HasPeers           bool // the cluster has other members
}

// LeaderChanged records Raft's current leader. If none is left, it schedules a campaign: the voters
// take turns in the order of their IDs.
func (d *Detector) LeaderChanged(now time.Duration, st RaftState) {
	if st.Leader == 0 && d.leader != 0 && st.HasPeers {
		voters := slices.DeleteFunc(slices.Clone(st.Voters), func(id uint64) bool { return id == d.leader })
		slices.Sort(voters)
		d.vacant, d.vacantSince, d.rank = true, now, max(0, slices.Index(voters, d.self))
		d.campaignAt = now + time.Duration(d.rank)*d.campaignSlot()
		if st.Term > d.term && st.Vote != 0 {
			d.campaignAt = now + electionGrace // a leadership transfer is in progress
		}
	}
	d.vacant = d.vacant && st.Leader == 0
	if d.leader = st.Leader; st.Leader != 0 {
		d.term = st.Term
	}
}

// CampaignAt returns the time of the next campaign, if one is scheduled.
func (d *Detector) CampaignAt() (at time.Duration, ok bool) { return d.campaignAt, d.vacant }

// CancelCampaign ends the campaigns for the current vacancy.
func (d *Detector) CancelCampaign() { d.vacant = false }

// CampaignDue reports whether it is this member's turn to campaign, and if so schedules the next one.
func (d *Detector) CampaignDue(now time.Duration, voters []uint64) bool {
	if d.vacant = d.vacant && now < d.vacantSince+campaignFor; !d.vacant || now < d.campaignAt {
		return false
	}
	d.campaignAt = now + time.Duration(max(1, len(voters)-1)+d.rank)*d.campaignSlot() // the rank separates candidates that collided
	return true
}

// Healthy reports whether a member was heard within the election timeout and has not exited since.
// Raft tracks this too, but resets it once per timeout.
func (d *Detector) Healthy(id uint64) bool {
	last, heard := d.lastHeard[id]
	_, lost := d.lost[id]
	return heard && !lost && d.ticks <= last+ElectionTicks
}

// SilentTicks returns the ticks since a member's last message. heard is false if it has sent none
// since the given value of Ticks.
func (d *Detector) SilentTicks(id, since uint64) (ticks uint64, heard bool) {
	last, heard := d.lastHeard[id]
	if !heard || last < since {
		return 0, false
	}
	return d.ticks - last, true
}

// Synced records the duration of a log write.
func (d *Detector) Synced(took time.Duration) {
	d.syncs[d.nextSync] = took
	d.nextSync = (d.nextSync + 1) % len(d.syncs)
}

// campaignSlot is the time that a candidate has before the next one campaigns.
func (d *Detector) campaignSlot() time.Duration {
	syncs := d.syncs
	for i := range syncs {
		syncs[i] = cmp.Or(syncs[i], defaultSync)
	}
	slices.Sort(syncs[:])
	return campaignGap + 3*min(syncs[len(syncs)/2], maxSync)
}

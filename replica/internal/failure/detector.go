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

// watch is what a member knows of its leader's health.
type Detector struct {
	self   uint64
	lead   uint64 // whom raft takes for the leader, 0 = nobody
	term   uint64 // in which it leads, or led
	silent int    // ticks since anything came from it

	gone    leadership    // that was given up last
	goneAt  time.Duration // when it was
	vacant  bool          // the one who led is not followed any more, and nobody else is yet
	since   time.Duration // when that began
	standAt time.Duration // when this member stands for election next
	rank    int           // how many stand before it

	syncs [5]time.Duration    // how long the log's last tasks took
	sync  int                 // the place of the next one
	lost  map[uint64]struct{} // members whose process is gone

	ticks uint64            // that were counted
	last  map[uint64]uint64 // and how many there were when each member was heard last
}

// leadership is a member's lead in one term. A process that is gone takes it along: the next one is elected anew, in another term.
type leadership struct{ id, term uint64 }

const (
	// lateMost is how long messages of a leader that was given up may be late. One that is heard after that lives.
	lateMost = 250 * time.Millisecond
	// standFor is how long a member stands for election again and again. Then nobody is there to elect it, and raft's own timeouts go on.
	standFor = time.Second
	// standEvery and the time of three syncs lie between two candidates: so long an election may take.
	standEvery = 10 * time.Millisecond
	// slowSync bounds what a sync counts for, and newSync is what one counts for of which nothing is known yet.
	slowSync = 100 * time.Millisecond
	newSync  = 3 * time.Millisecond
	// electing is what a candidate has to win, from those that have given it their votes: a moment ago it was well. On a busy machine it needs
	// much longer than its turn.
	electing = 250 * time.Millisecond
)

// New returns the detector of member self.
func New(self uint64) *Detector {
	return &Detector{self: self, lost: map[uint64]struct{}{}, last: map[uint64]uint64{}}
}

// Leader returns the leader from the last LeaderChanged, or 0.
func (w *Detector) Leader() uint64 { return w.lead }

// Ticks returns the number of calls to Tick.
func (w *Detector) Ticks() uint64 { return w.ticks }

// Lost records that a member's process has exited. It returns true if that member is the leader;
// the caller must then call Suspect.
func (w *Detector) Lost(id uint64) (leader bool) {
	w.lost[id] = struct{}{}
	return id == w.lead
}

// Exited reports whether a member was lost and has not been heard since.
func (w *Detector) Exited(id uint64) bool {
	_, lost := w.lost[id]
	return lost
}

// Heard records a Raft message that Raft has already processed. voted says that it was a vote
// request which this member granted. The result is true for a late message from the suspected
// leader: Raft follows that leader again, and must be made to forget it once more.
func (w *Detector) Heard(now time.Duration, from, term uint64, voted bool) (late bool) {
	delete(w.lost, from)
	w.last[from] = w.ticks
	if from == w.lead {
		w.silent = 0
	}
	if voted {
		w.standAt = max(w.standAt, now+electing) // whom it has just voted for may lead by then, and would be deposed
	}
	return w.gone == (leadership{from, term}) && now < w.goneAt+lateMost
}

// Tick counts one tick. It returns true if the leader has timed out; the caller must then call
// Suspect.
func (w *Detector) Tick() (timedOut bool) {
	w.ticks++
	if w.lead == 0 || w.lead == w.self {
		w.silent = 0
		return false
	}
	w.silent++
	return w.silent >= ElectionTicks
}

// Suspect records that the leader of the given term is considered failed. The caller must make Raft
// forget that leader.
func (w *Detector) Suspect(now time.Duration, term uint64) {
	w.gone, w.goneAt, w.silent = leadership{w.lead, term}, now, 0
}

// RaftState is what LeaderChanged needs to know of Raft.
type RaftState struct {
	Leader, Term, Vote uint64
	Voters             []uint64
	HasPeers           bool // the cluster has other members
}

// LeaderChanged records Raft's current leader. If none is left, it schedules a campaign: the voters
// take turns in the order of their IDs.
func (w *Detector) LeaderChanged(now time.Duration, st RaftState) {
	if st.Leader == 0 && w.lead != 0 && st.HasPeers {
		voters := slices.DeleteFunc(slices.Clone(st.Voters), func(id uint64) bool { return id == w.lead })
		slices.Sort(voters)
		w.vacant, w.since, w.rank = true, now, max(0, slices.Index(voters, w.self))
		w.standAt = now + time.Duration(w.rank)*w.turn()
		if st.Term > w.term && st.Vote != 0 {
			w.standAt = now + electing // the leader has handed over, to this member or to the one that has just got its vote
		}
	}
	w.vacant = w.vacant && st.Leader == 0
	if w.lead = st.Leader; st.Leader != 0 {
		w.term = st.Term
	}
}

// CampaignAt returns the time of the next campaign, if one is scheduled.
func (w *Detector) CampaignAt() (at time.Duration, ok bool) { return w.standAt, w.vacant }

// CancelCampaign ends the campaigns for the current vacancy.
func (w *Detector) CancelCampaign() { w.vacant = false }

// CampaignDue reports whether it is this member's turn to campaign, and if so schedules the next one.
func (w *Detector) CampaignDue(now time.Duration, voters []uint64) bool {
	if w.vacant = w.vacant && now < w.since+standFor; !w.vacant || now < w.standAt {
		return false
	}
	w.standAt = now + time.Duration(max(1, len(voters)-1)+w.rank)*w.turn() // two that stood at once will not do so again
	return true
}

// answers says whether a member was heard within an election timeout. Raft knows that too, but forgets it once in each.
func (w *Detector) Healthy(id uint64) bool {
	last, heard := w.last[id]
	_, lost := w.lost[id]
	return heard && !lost && w.ticks <= last+ElectionTicks
}

// quiet is for how many ticks a member has said nothing; unheard if it has not said anything since a tick.
func (w *Detector) SilentTicks(id, since uint64) (ticks uint64, heard bool) {
	last, heard := w.last[id]
	if !heard || last < since {
		return 0, false
	}
	return w.ticks - last, true
}

// synced notes how long a task of the log took.
func (w *Detector) Synced(took time.Duration) {
	w.syncs[w.sync] = took
	w.sync = (w.sync + 1) % len(w.syncs)
}

// turn is how long a candidate has before the next one stands.
func (w *Detector) turn() time.Duration {
	syncs := w.syncs
	for i := range syncs {
		syncs[i] = cmp.Or(syncs[i], newSync)
	}
	slices.Sort(syncs[:])
	return standEvery + 3*min(syncs[len(syncs)/2], slowSync)
}

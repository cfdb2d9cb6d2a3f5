package rollback

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/internal/memberid"
)

// When a quorum restarts from older copies of its data, the cluster loses committed entries, but
// another member may still have them. Such a member answers an append with its own commit index, and
// the leader would conclude that their logs match up to there. So the guard excludes it.
//
//	members 1 and 2, older copies    1 2 3 4' 5'      elect a leader and go on
//	member 3, a newer copy           1 2 3 4 5 6 7    acknowledges 7, and has neither 4' nor 5'

// Host is what a Guard reads of its node.
type Host interface {
	Raft() raft.BasicStatus
	// Leading reports whether the node has committed an entry as the leader of its term.
	Leading() bool
	Voters() []uint64
	AppliedTerm() uint64
	// LastIndex includes the entries that are not durable yet.
	LastIndex() uint64
	// Stamp returns the stamp of an entry's batch, or false if the entry cannot be decoded.
	Stamp(e *raftpb.Entry) (uint64, bool)
}

// Config has the fixed parts of a Guard.
type Config struct {
	Self       uint64
	Core       *core.Core
	Log        *raft.MemoryStorage // the durable entries
	Recovered  uint64              // the last index of the log that the node started with
	WallMillis func() int64        // nil = no wall clock, and so no floor
	Warn       func(error)         // may be nil
}

// Guard is what one member knows about possible rollbacks.
type Guard struct {
	cfg  Config
	host Host

	current  bool // since its start, the node has applied a new batch from the current leader
	election Election
	floor    uint64 // the lowest token that this leader may grant; 0 = no floor
	// clocksDue is when this leader stops waiting for clocks that could change the floor. It is 0 if
	// the floor is final.
	clocksDue time.Duration
	excluded  map[uint64]exclusion // by member
}

// exclusion is a leader's decision to ignore a member for the rest of its term.
type exclusion struct {
	term uint64
	lost uint64 // the index of an entry that the member has applied and the cluster has lost; 0 = unproven
}

// NewGuard returns the guard of a node that has just started.
func NewGuard(cfg Config, host Host) *Guard { return &Guard{cfg: cfg, host: host} }

// Applied is called for each applied batch. The node stops counting as restarted once it has applied a
// new batch of the current leader. A batch recovered from the node's own disk proves nothing about the
// current leader, even if it has that leader's term.
func (g *Guard) Applied(e *raftpb.Entry) {
	if !g.current && e.GetIndex() > g.cfg.Recovered {
		st := g.host.Raft()
		g.current = st.Lead != raft.None && st.GetTerm() == e.GetTerm()
	}
}

func (g *Guard) ownVote() Vote {
	v := Vote{Voter: g.cfg.Self, Restarted: !g.current}
	if g.cfg.WallMillis != nil {
		v.WallMillis = g.cfg.WallMillis()
	}
	return v
}

// MayStep reports whether a message may be passed to Raft. A vote or an acknowledgement must not
// count if its sender has applied a batch that this member lacks. h is from the sender's History.
func (g *Guard) MayStep(m *raftpb.Message, h *dlmv1.PeerHistory) bool {
	switch m.GetType() {
	case raftpb.MessageType_MsgPreVoteResp:
		return m.GetReject() || !g.behindVoter(h)
	case raftpb.MessageType_MsgVoteResp:
		if m.GetReject() {
			return true
		}
		vote := Vote{Voter: m.GetFrom(), Restarted: h.GetRestarted(), WallMillis: h.GetWallMillis()}
		g.election.Add(m.GetTerm(), vote)
		return !g.behindVoter(h)
	case raftpb.MessageType_MsgAppResp:
		return g.mayStepAck(m, h)
	}
	return true
}

// mayStepAck reports whether a response to an append may be passed to Raft. It excludes a sender that
// is ahead of the leader.
func (g *Guard) mayStepAck(m *raftpb.Message, h *dlmv1.PeerHistory) bool {
	if m.GetTerm() != g.leaderTerm() {
		return true // Raft does not count it
	}
	r := exclusion{term: m.GetTerm()}
	switch {
	case g.lacksBatch(h):
		r.lost = h.GetIndex()
	case m.GetReject() || m.GetIndex() <= g.host.LastIndex():
		g.noteClock(m, h)
		return true
	}
	if g.host.Leading() { // before it has committed an entry, the leader may be the outdated one
		g.excluded[m.GetFrom()] = r
		g.warn(fmt.Errorf("member %s has committed log entries that this leader lacks, "+
			"so the cluster was rolled back; that member does not count until it is replaced", memberid.Format(m.GetFrom())))
	}
	return false
}

// leaderTerm returns the term in which this node is Raft's leader, or 0 if it is not.
func (g *Guard) leaderTerm() uint64 {
	if st := g.host.Raft(); st.RaftState == raft.StateLeader {
		return st.GetTerm()
	}
	return 0
}

// Excludes reports whether this leader ignores a member. lost is the index of an entry that the
// member has applied and the cluster has lost, or 0 if none is proven.
func (g *Guard) Excludes(member uint64) (excluded bool, lost uint64) {
	r, known := g.excluded[member]
	if !known || r.term != g.leaderTerm() {
		return false, 0
	}
	return true, r.lost
}

// noteClock takes the clock of a voter that follows this leader, whether or not it has voted.
func (g *Guard) noteClock(m *raftpb.Message, h *dlmv1.PeerHistory) {
	if h != nil && slices.Contains(g.host.Voters(), m.GetFrom()) {
		g.election.Add(m.GetTerm(), Vote{Voter: m.GetFrom(), WallMillis: h.GetWallMillis()})
	}
}

// Lead begins to choose a new leader's token floor, the lowest fencing token that it may grant, from
// its voters' wall clocks (floor.go).
func (g *Guard) Lead(now time.Duration, term uint64) {
	g.excluded = map[uint64]exclusion{}
	if g.cfg.WallMillis == nil {
		return
	}
	g.election.Add(term, g.ownVote())
	g.clocksDue = now + MaxWait
	g.SettleFloor(now)
}

// AwaitsClocks reports whether the floor is not final. No batch may be proposed then.
func (g *Guard) AwaitsClocks() bool { return g.clocksDue != 0 }

// SettleFloor makes the floor final if enough clocks are known, or the wait for them is over.
func (g *Guard) SettleFloor(now time.Duration) {
	if !g.AwaitsClocks() || !g.host.Leading() {
		return
	}
	last := g.cfg.Core.LastToken()
	floor, certain := g.election.Floor(len(g.host.Voters()), last)
	if !certain && now < g.clocksDue {
		return
	}
	g.floor, g.clocksDue = floor, 0
	if !certain {
		g.warn(fmt.Errorf("the voters' clocks disagree, and no majority for a time was reached "+
			"within %v; tokens continue from %d, which may be ahead of the right time", MaxWait, max(floor, last)))
	}
	if floor != 0 && floor <= last {
		g.warn(fmt.Errorf("token %d is ahead of the wall clock, or a clock is wrong; "+
			"if the servers were started from older copies of their data, they will grant tokens again", last))
	}
}

// TokenFloor returns the floor that the leader's next batch must carry, or 0 once it has been applied.
func (g *Guard) TokenFloor() uint64 {
	if g.floor <= g.cfg.Core.LastToken()+1 {
		return 0
	}
	return g.floor
}

func (g *Guard) warn(err error) {
	if g.cfg.Warn != nil {
		g.cfg.Warn(err)
	}
}

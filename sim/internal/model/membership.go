package model

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

// lossNoticedWithin is how long a leader may change the membership without knowing of a lost member.
const lossNoticedWithin = 3 * time.Second

// Membership follows the members of a cluster that changes, and checks two rules (G5):
//
//   - No change adds single points of failure, unless the available members allow nothing better.
//     A single point of failure is a voter whose loss alone stops the cluster.
//   - A member that was removed, or whose data directory is lost, never leads again under its ID.
type Membership struct {
	report    observe.Reporter
	conf      *raftpb.ConfState // the newest
	applied   uint64            // the highest index at which conf was seen
	ChangedAt time.Duration

	// A leader is judged by what it could know when it proposed.
	judgedAt     time.Duration // the earliest proposal among the entries of the last update
	lastProposed time.Duration // that of the entry at applied

	losses           map[uint64]directoryLoss // by member
	removed          map[uint64]bool
	removalRequested map[uint64]bool
	table            *dlmv1.Members // the last one that was searched for removals

	soleVoter, soleUntil uint64 // the last sole voter that promoted a successor, and at which index
}

type directoryLoss struct {
	at        time.Duration
	lastIndex uint64 // in the lost log
}

// NewMembership returns a model that knows no members yet.
func NewMembership(report observe.Reporter) *Membership {
	return &Membership{
		report: report, losses: map[uint64]directoryLoss{},
		removed: map[uint64]bool{}, removalRequested: map[uint64]bool{},
	}
}

// DirectoryLost records the first loss of a member's directory. An older copy may be lost later too.
func (m *Membership) DirectoryLost(now time.Duration, member, lastIndex uint64) {
	if !m.IsLost(member) {
		m.losses[member] = directoryLoss{now, lastIndex}
	}
}

// RequestRemoval records that an operator wants a member removed.
func (m *Membership) RequestRemoval(member uint64) { m.removalRequested[member] = true }

// IsLost reports whether a member's data directory is lost.
func (m *Membership) IsLost(member uint64) bool {
	_, lost := m.losses[member]
	return lost
}

// IsRemoved reports whether the log has removed a member.
func (m *Membership) IsRemoved(member uint64) bool { return m.removed[member] }

// IsVoter reports whether a member votes, in either half of a joint configuration.
func (m *Membership) IsVoter(member uint64) bool { return votesIn(m.conf, member) }

// IsMember reports whether a member is a voter or a learner, and still has its directory.
func (m *Membership) IsMember(member uint64) bool {
	return !m.IsLost(member) && (m.IsVoter(member) || slices.Contains(m.conf.GetLearners(), member))
}

// Update takes the membership of a server that has applied an index, and reports whether it is new.
func (m *Membership) Update(
	now time.Duration, applied uint64, conf *raftpb.ConfState, table *dlmv1.Members,
	proposedAt func(index uint64) time.Duration,
) bool {
	if applied < m.applied || len(conf.GetVoters()) == 0 {
		return false
	}
	m.judgedAt = now
	for index := m.applied + 1; index <= applied; index++ {
		m.lastProposed = proposedAt(index)
		m.judgedAt = min(m.judgedAt, m.lastProposed)
	}
	m.applied = applied
	if table != m.table {
		m.table = table
		for _, id := range table.GetRemoved() {
			m.removed[id] = true
		}
	}
	if conf == m.conf || sameMembers(conf, m.conf) {
		return false
	}
	if m.conf != nil {
		m.checkChange(conf)
		m.ChangedAt = now
	}
	m.conf = conf
	return true
}

func (m *Membership) checkChange(next *raftpb.ConfState) {
	m.report.Checked("G5 members")
	before, after := m.singlePointsOfFailure(m.conf), m.singlePointsOfFailure(next)
	unavoidable := 0
	if countMembers(slices.Concat(next.GetVoters(), next.GetLearners()), m.seemsAvailable) < 3 {
		unavoidable = 1 // a sole voter
	}
	if after > max(before, unavoidable) && !m.acceptHandover(next) {
		m.report.Fail("G5", "by position %d the cluster has %d single points of failure, and had %d: {%v} after {%v}",
			m.applied, after, before, next, m.conf)
	}
}

// acceptHandover reports whether next has two voters because the only one is to be removed.
func (m *Membership) acceptHandover(next *raftpb.ConfState) bool {
	if len(next.GetVoters()) != 2 {
		return false
	}
	voters := m.conf.GetVoters()
	if len(voters) == 1 && m.removalRequested[voters[0]] {
		m.report.Checked("G5 sole voter hands over")
		m.soleVoter, m.soleUntil = voters[0], m.applied
		return true
	}
	return slices.Equal(next.GetVoters(), voters)
}

// seemsAvailable reports whether the leader had no reason to consider a member lost.
func (m *Membership) seemsAvailable(member uint64) bool {
	loss, lost := m.losses[member]
	return !lost || m.judgedAt < loss.at+lossNoticedWithin
}

// singlePointsOfFailure counts only the worse half of a joint configuration, which ends at once.
func (m *Membership) singlePointsOfFailure(conf *raftpb.ConfState) (n int) {
	for _, voters := range voterSets(conf) {
		if available := countMembers(voters, m.seemsAvailable); available <= len(voters)/2+1 {
			n = max(n, available)
		}
	}
	return n
}

// Elected checks a new leader, given the membership that it knows. A removed member may still lead
// until it has applied the end of the change.
func (m *Membership) Elected(member, term uint64, known *raftpb.ConfState) {
	votes := m.IsVoter(member) || votesIn(known, member)
	if m.IsLost(member) || m.removed[member] && !votes {
		m.report.Fail("G5", "member %d leads in term %d, but is no longer a member", member, term)
	}
}

package model

import (
	"math/bits"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/internal/observe"
)

// voterSets returns the sets of which a quorum needs a majority each: two in a joint configuration.
func voterSets(conf *raftpb.ConfState) [][]uint64 {
	if len(conf.GetVotersOutgoing()) == 0 {
		return [][]uint64{conf.GetVoters()}
	}
	return [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()}
}

func votesIn(conf *raftpb.ConfState, member uint64) bool {
	return slices.Contains(conf.GetVoters(), member) || slices.Contains(conf.GetVotersOutgoing(), member)
}

func sameMembers(a, b *raftpb.ConfState) bool {
	return slices.Equal(a.GetVoters(), b.GetVoters()) && slices.Equal(a.GetVotersOutgoing(), b.GetVotersOutgoing()) &&
		slices.Equal(a.GetLearners(), b.GetLearners()) && slices.Equal(a.GetLearnersNext(), b.GetLearnersNext())
}

func countMembers(ids []uint64, counts func(id uint64) bool) (n int) {
	for _, id := range ids {
		if counts(id) {
			n++
		}
	}
	return n
}

func isMajority(ids []uint64, counts func(id uint64) bool) bool {
	return countMembers(ids, counts) > len(ids)/2
}

// SurvivesLoss reports whether no acknowledged write is lost if one more member loses its directory.
// known has the configurations of the other servers: one that has not applied the end of a change
// still needs a quorum of the earlier voters.
func (m *Membership) SurvivesLoss(now time.Duration, member uint64, known []*raftpb.ConfState) bool {
	if m.conf == nil || m.mayPromoteTooManyLost(now, member) {
		return false
	}
	remains := func(id uint64) bool { return id != member && !m.IsLost(id) }
	for _, conf := range append(known, m.conf) {
		for _, voters := range voterSets(conf) {
			if slices.Contains(voters, member) && !isMajority(voters, remains) {
				return false
			}
		}
	}
	return true
}

// mayPromoteTooManyLost reports whether a promotion in progress could leave the cluster without a quorum.
func (m *Membership) mayPromoteTooManyLost(now time.Duration, member uint64) bool {
	all := slices.Concat(m.conf.GetVoters(), m.conf.GetLearners())
	remains := func(id uint64) bool { return id != member && !m.lostButPromotable(now, id) }
	return len(m.conf.GetLearners()) > 0 && len(all) > 2 && !isMajority(all, remains)
}

// lostButPromotable reports whether a lost member may still be promoted: the leader cannot know of the
// loss yet, or it proposed the promotion earlier and nothing has been committed since.
func (m *Membership) lostButPromotable(now time.Duration, member uint64) bool {
	loss, lost := m.losses[member]
	return lost && (now < loss.at+lossNoticedWithin || m.lastProposed < loss.at)
}

// CanRemove reports whether a member can safely be removed now. A sole voter first promotes a learner,
// and two voters do not survive the loss of either.
func (m *Membership) CanRemove(now time.Duration, member uint64) bool {
	justLost := func(id uint64) bool { return m.IsLost(id) && now < m.losses[id].at+lossNoticedWithin }
	soleVoter := slices.Equal(m.conf.GetVoters(), []uint64{member})
	return !soleVoter || !slices.ContainsFunc(m.conf.GetLearners(), justLost)
}

// MajorityStored reports whether a majority has stored an index, given each server's last durable one.
// Either half of a joint configuration suffices, because an election needs both. A member that has
// lost its directory since then counts, as a failure that the cluster must survive.
func (m *Membership) MajorityStored(index uint64, durable []uint64) bool {
	stored := func(id uint64) bool {
		if loss, lost := m.losses[id]; lost {
			return loss.lastIndex >= index
		}
		return durable[observe.ServerOf(id)] >= index
	}
	if m.conf == nil {
		return true
	}
	if index <= m.soleUntil && stored(m.soleVoter) { // that change has no joint phase
		return true
	}
	return slices.ContainsFunc(voterSets(m.conf), func(voters []uint64) bool { return isMajority(voters, stored) })
}

// CanElect reports whether the servers in a bit set are a quorum, both of the newest configuration and
// of the one that each of them knows. known returns nil for a server that is down.
func (m *Membership) CanElect(set int, known func(server int) *raftpb.ConfState) bool {
	inSet := func(id uint64) bool { return !m.IsLost(id) && set>>observe.ServerOf(id)&1 == 1 }
	lacksMajority := func(voters []uint64) bool { return !isMajority(voters, inSet) }
	isQuorum := func(conf *raftpb.ConfState) bool {
		return conf == nil || !slices.ContainsFunc(voterSets(conf), lacksMajority)
	}
	for server := range bits.Len(uint(set)) {
		if set>>server&1 == 1 && !isQuorum(known(server)) {
			return false
		}
	}
	return m.conf != nil && isQuorum(m.conf)
}

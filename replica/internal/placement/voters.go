package placement

import (
	"cmp"
	"maps"
	"slices"
)

// maxVoters limits the number of voters. More would slow down every commit, to survive more
// simultaneous failures than occur in practice.
const maxVoters = 5

// WantedVoters returns the members that should vote: the best candidates, in an odd number. An even
// number would need a larger quorum, and tolerate no more failures.
//
// The exception is a sole voter that is to stop leading. Only a voter can take over, so its
// successor becomes a second voter.
func (v *View) WantedVoters() []uint64 {
	candidates := v.rankCandidates()
	needsSuccessor := v.Resigning || v.Leaving[v.Self]
	hasSuccessor := len(candidates) == 2 && v.Healthy[candidates[1]]
	if needsSuccessor && hasSuccessor && len(v.Voters) <= 2 {
		return candidates
	}
	size := min(len(candidates), maxVoters)
	if size%2 == 0 {
		size--
	}
	return candidates[:size]
}

// rankCandidates returns the members that could vote, the best first:
//
//  1. the leader
//  2. healthy voters
//  3. unhealthy voters that are not dead yet, so that a restart does not move a vote
//  4. healthy learners
//  5. dead voters
//  6. replaced voters whose replacement is not healthy yet
//
// The last two groups only fill up the number until a learner has caught up. Among unhealthy voters,
// the one heard last comes first, because it is the most likely to return.
func (v *View) rankCandidates() []uint64 {
	votersByLastHeard := slices.Clone(v.Voters)
	slices.SortStableFunc(votersByLastHeard, func(a, b uint64) int {
		return cmp.Compare(v.SilentTicks[a], v.SilentTicks[b])
	})
	ranked := []uint64{v.Self}
	add := func(ids []uint64, fits func(id uint64) bool) {
		for _, id := range ids {
			if id != v.Self && !v.isLeaving(id) && fits(id) {
				ranked = append(ranked, id)
			}
		}
	}
	add(v.Voters, func(id uint64) bool { return v.Healthy[id] && !v.isReplaced(id) })
	add(votersByLastHeard, func(id uint64) bool { return !v.Healthy[id] && !v.isDead(id) && !v.isReplaced(id) })
	add(v.Learners, func(id uint64) bool { return v.Healthy[id] && !v.isReplaced(id) })
	add(votersByLastHeard, func(id uint64) bool { return !v.Healthy[id] && v.isDead(id) && !v.isReplaced(id) })
	add(v.Voters, func(id uint64) bool { return v.isReplaced(id) && !v.Healthy[v.Replaced[id]] })
	return ranked
}

// senioritySwap returns a learner and a voter that should trade roles, so that a member that has
// recovered gets its vote back from the member that stood in for it. Seniority is the order of
// View.Members, which is roughly the order of joining. The two are the most senior learner that is
// steadily healthy, and the most junior voter, provided that the voter joined later.
//
// Both are 0 if there is no such pair, while a voter is unhealthy, or while another change is due.
func (v *View) senioritySwap() (seniorLearner, juniorVoter uint64) {
	busy := len(v.Leaving)+len(v.Replaced)+len(v.Outgoing) > 0
	if busy || len(v.Voters) < 3 || v.CountHealthy(v.Voters) < len(v.Voters) {
		return 0, 0
	}
	for _, m := range v.Members {
		switch id := m.ID; {
		case slices.Contains(v.Voters, id):
			if seniorLearner != 0 {
				juniorVoter = id
			}
		case seniorLearner == 0 && v.Healthy[id] && v.Service[id].Healthy >= steadyAfter:
			seniorLearner = id
		}
	}
	if juniorVoter == 0 {
		return 0, 0
	}
	return seniorLearner, juniorVoter
}

// PromotionPending reports whether a member is about to become a voter.
func (v *View) PromotionPending(id uint64) bool {
	if len(v.Outgoing) > 0 {
		return !slices.Contains(v.Outgoing, id)
	}
	if slices.Contains(v.Voters, id) {
		return false
	}
	soon := *v
	soon.Healthy = maps.Clone(v.Healthy)
	for _, learner := range v.Learners { // learners are promoted in pairs, once both have caught up
		soon.Healthy[learner] = v.Healthy[learner] || v.CatchingUp[learner] || learner == id
	}
	return slices.Contains(soon.WantedVoters(), id)
}

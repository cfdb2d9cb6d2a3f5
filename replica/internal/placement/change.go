package placement

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// NextChange returns the next step towards an odd number of voters, with all other members as
// learners. It is empty if nothing is to change, or if the change has to wait (see mustWait).
//
// The priorities are:
//
//  1. Add a joining server as a learner, which does not affect the quorum.
//  2. Replace a voter that lost its data directory. Voters that are to leave stay for this step,
//     because the quorum may need them.
//  3. Remove the leaving members that are unhealthy. The healthy ones keep the quorum until then.
//  4. Swap a steadily healthy learner with a voter that joined later (senioritySwap). If that voter
//     is the leader, the Monitor first moves leadership.
//  5. Make all other promotions, demotions and removals.
//
// A dead voter loses its vote only to a learner, or when an operator removes a member. "Dead" is just
// the leader's view: behind a cut link, that voter may be part of the quorum that outlives the leader.
//
// In these examples, each row is one step. Voters are in braces, and learners follow them.
//
//	situation                                     before       after
//	2 joins                                       {1}          {1} 2
//	2 and 3 have caught up                        {1} 2 3      {1 2 3}
//	3 is to leave, and 4 is catching up           {1 2 3} 4    no change yet
//	3 is to leave or replaced, and 4 is healthy   {1 2 3} 4    {1 2 4}
//	3 is to leave, and there is no learner        {1 2 3}      {1} 2
//	3 is dead                                     {1 2 3} 4    {1 2 4} 3
//	3 has recovered                               {1 2 4} 3    {1 2 3} 4
//	1 is to leave, and needs a successor          {1} 2        {1 2}
//	2 has taken over from it                      {1 2}        {2}
func (v *View) NextChange() []*raftpb.ConfChangeSingle {
	isVoter := func(id uint64) bool { return slices.Contains(v.Voters, id) }
	isHealthy := func(id uint64) bool { return v.Healthy[id] }

	for _, id := range v.Joining {
		if !isVoter(id) && !slices.Contains(v.Learners, id) {
			return []*raftpb.ConfChangeSingle{Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id)}
		}
	}
	if votersStay := v.withoutRemovalsOf(isVoter); votersStay.canReplaceVoter() {
		return votersStay.safeStep()
	}
	if healthyStay := v.withoutRemovalsOf(isHealthy); len(healthyStay.Leaving) > 0 {
		if change := healthyStay.safeStep(); len(change) > 0 {
			return change
		}
	}
	if seniorLearner, juniorVoter := v.senioritySwap(); seniorLearner != 0 && juniorVoter != v.Self {
		return []*raftpb.ConfChangeSingle{
			Change(raftpb.ConfChangeType_ConfChangeAddNode, seniorLearner),
			Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, juniorVoter),
		}
	}
	return v.safeStep()
}

// withoutRemovalsOf returns the view as if nobody had asked to remove the matching members.
func (v *View) withoutRemovalsOf(matches func(id uint64) bool) *View {
	o := *v
	o.Leaving = maps.Clone(v.Leaving)
	maps.DeleteFunc(o.Leaving, func(id uint64, _ bool) bool { return matches(id) })
	return &o
}

// canReplaceVoter reports whether a voter that lost its data directory can be dropped without
// changing the number of voters.
func (v *View) canReplaceVoter() bool {
	wanted := v.WantedVoters()
	dropped := func(id uint64) bool { return v.isReplaced(id) && !slices.Contains(wanted, id) }
	return len(wanted) == len(v.Voters) && slices.ContainsFunc(v.Voters, dropped)
}

// safeStep returns the step to WantedVoters, or nil if that step must wait.
func (v *View) safeStep() []*raftpb.ConfChangeSingle {
	wanted := v.WantedVoters()
	if v.mustWait(wanted) {
		return nil
	}
	return v.stepTo(wanted)
}

// mustWait reports whether changing to the wanted voters now would weaken the cluster. Such a wait
// ends when members return or catch up, or when an operator removes the lost ones.
func (v *View) mustWait(wanted []uint64) bool {
	shrinks := len(wanted) < len(v.Voters)
	upcoming := func(id uint64) bool { return v.CatchingUp[id] && !v.isLeaving(id) && !v.isReplaced(id) }
	switch {
	case v.CountHealthy(wanted) <= len(wanted)/2:
		return true // no healthy quorum would remain
	case shrinks && len(v.Voters) > 2 && slices.ContainsFunc(v.Learners, upcoming):
		return true // a learner will soon be able to take the vote
	case shrinks && v.Early && v.CountHealthy(wanted) < len(wanted):
		return true // a new leader does not know yet which members are dispensable
	case len(wanted) == 2:
		// A sole voter promotes its successor. That adds a critical voter until leadership has
		// moved, but there is no other way to move it.
		return false
	case v.choosesAmongUnheard(wanted):
		return true
	case v.addsCriticalVoters(wanted):
		return true
	}
	// A brief absence makes the current voters look weak, and so a poor step look harmless. Take
	// voters {1 2 3} and learner 4, where 3 is to leave while 2 and 4 restart. Shrinking to {1}
	// reduces the critical voters from two to one, but a moment later {1 2 4} would have none.
	return v.withAwayHealthy().addsCriticalVoters(wanted)
}

// choosesAmongUnheard reports whether shrinking to the wanted voters would keep one voter and drop
// another, although the leader has heard from neither. The one that it keeps might be lost for good.
func (v *View) choosesAmongUnheard(wanted []uint64) bool {
	unheard := func(id uint64) bool {
		return !v.Healthy[id] && v.SilentTicks[id] == Unheard && !v.isLeaving(id) && !v.isReplaced(id)
	}
	keepsOne := slices.ContainsFunc(wanted, unheard)
	dropsOne := slices.ContainsFunc(v.Voters, func(id uint64) bool {
		return unheard(id) && !slices.Contains(wanted, id)
	})
	return len(wanted) < len(v.Voters) && keepsOne && dropsOne
}

// addsCriticalVoters reports whether more of the wanted voters are critical than of the current
// ones. With fewer than three healthy members left, one critical voter is unavoidable.
func (v *View) addsCriticalVoters(wanted []uint64) bool {
	tolerated := v.countCritical(v.Voters)
	if v.countHealthyStaying() < 3 {
		tolerated = max(tolerated, 1)
	}
	return v.countCritical(wanted) > tolerated
}

// countCritical counts the critical voters: those whose failure alone would lose the quorum.
func (v *View) countCritical(voters []uint64) int {
	quorum := len(voters)/2 + 1
	if healthy := v.CountHealthy(voters); healthy <= quorum {
		return healthy
	}
	return 0
}

// countHealthyStaying counts the healthy members that are not leaving.
func (v *View) countHealthyStaying() (count int) {
	for _, id := range slices.Concat(v.Voters, v.Learners) {
		if v.Healthy[id] && !v.isLeaving(id) {
			count++
		}
	}
	return count
}

// withAwayHealthy returns the view as it will be if the members that only just fell silent (View.Away)
// return.
func (v *View) withAwayHealthy() *View {
	o := *v
	o.Healthy = maps.Clone(v.Healthy)
	maps.Copy(o.Healthy, v.Away)
	return &o
}

// stepTo returns the change after which exactly the wanted members vote. Of the others, it removes
// those that are leaving or replaced, and keeps the rest as learners.
func (v *View) stepTo(wanted []uint64) []*raftpb.ConfChangeSingle {
	var change []*raftpb.ConfChangeSingle
	for _, id := range wanted {
		if !slices.Contains(v.Voters, id) {
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeAddNode, id))
		}
	}
	for _, id := range v.Voters {
		switch {
		case slices.Contains(wanted, id):
		case v.isLeaving(id) || v.isReplaced(id):
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeRemoveNode, id))
		default:
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id))
		}
	}
	for _, id := range v.Learners {
		if v.isLeaving(id) || v.isReplaced(id) {
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeRemoveNode, id))
		}
	}
	return change
}

// Change returns a configuration change for one member.
func Change(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
	return &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)}
}

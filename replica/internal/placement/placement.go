// Package placement decides which members vote, and which one should lead. The leader describes the
// cluster in a View, and gets the next configuration change, or the reason why a member may not
// leave or lead. Repeating NextChange converges on an odd number of voters, at most five, with all
// other members as learners. No step leaves the voters without a healthy quorum.
//
// A Monitor sees a View on every tick. It finds the members that stay out of service. It moves
// leadership when the leader makes no progress (stall.go), or has a full or slow disk, while a quorum
// of the others can do better.
package placement

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// maxVoters limits the number of voters. More would slow down every commit, to survive more
// simultaneous failures than occur in practice.
const maxVoters = 5

// ErrEarly means that a new leader does not know yet which members have the log. Ask again.
var ErrEarly = errors.New("the new leader has not heard from all members yet")

// Unheard in View.SilentTicks marks a member that has sent nothing since this leader was elected.
const Unheard = math.MaxUint64

// View is the leader's knowledge of the cluster at one moment. Its methods do not change it.
type View struct {
	Self             uint64
	Voters, Learners []uint64
	Outgoing         []uint64 // the voters before a change that is still in progress
	Peers            map[uint64]Peer
	Healthy          map[uint64]bool   // members that respond and have caught up
	CatchingUp       map[uint64]bool   // learners that respond but have not caught up
	SilentTicks      map[uint64]uint64 // ticks since each member's last message, or Unheard
	Away             map[uint64]bool   // unhealthy members that were heard recently and may return
	Service          map[uint64]Service
	Members          []Member          // the logged table, in the order of seniority
	Joining          []uint64          // servers that have asked to join
	Leaving          map[uint64]bool   // members that an operator has asked to remove
	Replaced         map[uint64]uint64 // member that lost its data directory -> its replacement
	Resigning        bool              // an operator has asked for another leader
	Transferring     bool              // a leadership transfer is in progress
	Early            bool              // the leader is new and may not have heard from all members
}

// Member is an entry of the logged table of members.
type Member struct {
	ID            uint64
	Name, Address string
}

// NextChange returns the next step towards an odd number of voters, with all other members as
// learners. It is empty if nothing is to change, or if the change has to wait.
//
//	a new member is a learner until it has caught up    {1}     + 2, 3  ->  {1} and learners 2, 3
//	learners are promoted in pairs                                      ->  {1 2 3}
//	a leaving voter stays while a learner is catching up
//	a replaced voter stays until its successor is ready {1 2 3} - 3 + 4  ->  {1 2 4}, in one step
//	without a successor, another voter is demoted too   {1 2 3} - 3      ->  {1} and learner 2, in one step
//	a spare takes the vote of a dead voter              {1 2 3} and 4   ->  {1 2 4} and learner 3
//	a voter that is back gets its vote again            {1 2 4} and 3   ->  {1 2 3} and learner 4
//	the only voter promotes its successor to hand over  {1} and 2       ->  {1 2}, which 2 makes {2}
func (v *View) NextChange() []*raftpb.ConfChangeSingle {
	for _, id := range v.Joining {
		if !slices.Contains(v.Voters, id) && !slices.Contains(v.Learners, id) {
			return []*raftpb.ConfChangeSingle{Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id)}
		}
	}
	if deferred := v.deferring(func(id uint64) bool { return slices.Contains(v.Voters, id) }); deferred.canReplace() {
		return deferred.change()
	}
	// Remove unhealthy members first: the healthy ones are needed for the quorum until then.
	if first := v.deferring(func(id uint64) bool { return v.Healthy[id] }); len(first.Leaving) > 0 {
		if change := first.change(); len(change) > 0 {
			return change
		}
	}
	if owner, spare := v.owedVote(); owner != 0 && spare != v.Self {
		return []*raftpb.ConfChangeSingle{
			Change(raftpb.ConfChangeType_ConfChangeAddNode, owner),
			Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, spare),
		}
	}
	return v.change()
}

// owedVote returns a learner that is steadily healthy, and the most junior voter if that one came
// later. Both are 0 if there is no such pair, or if the cluster has more urgent business.
func (v *View) owedVote() (owner, spare uint64) {
	busy := len(v.Leaving)+len(v.Replaced)+len(v.Outgoing) > 0
	if busy || len(v.Voters) < 3 || v.CountHealthy(v.Voters) < len(v.Voters) {
		return 0, 0
	}
	for _, m := range v.Members {
		switch id := m.ID; {
		case slices.Contains(v.Voters, id):
			if owner != 0 {
				spare = id
			}
		case owner == 0 && v.Healthy[id] && v.Service[id].Healthy >= steadyAfter:
			owner = id
		}
	}
	if spare == 0 {
		return 0, 0
	}
	return owner, spare
}

// Replacements returns the value for Replaced: the members whose address another member has taken.
func (v *View) Replacements() map[uint64]uint64 {
	replaced := map[uint64]uint64{}
	for i, earlier := range v.Members {
		for _, later := range v.Members[i+1:] {
			if earlier.Address == "" || earlier.Address != later.Address {
				continue
			}
			lost := func(id uint64) bool {
				if id == v.Self || v.Peers[id].Responds {
					return false // it has its directory: two servers were given one address by mistake
				}
				// Under another name it is another machine, and this one may return at a new address.
				return earlier.Name == later.Name || v.Service[id].Out >= lostAfter
			}
			switch e, l := earlier.ID, later.ID; {
			case lost(e):
				replaced[e] = l
			case lost(l) && !v.CatchingUp[l] && v.Healthy[e]: // its request to join outlived its directory
				replaced[l] = e
			}
		}
	}
	return replaced
}

// isDead reports whether a member has been out of service for Grace.
func (v *View) isDead(id uint64) bool { return v.Service[id].Out >= Grace }

// change returns the step to WantedVoters, or nil if that step would weaken the cluster.
func (v *View) change() []*raftpb.ConfChangeSingle {
	wanted := v.WantedVoters()
	if v.CountHealthy(wanted) <= len(wanted)/2 {
		return nil // no healthy quorum would remain
	}
	shrinks := len(wanted) < len(v.Voters)
	upcoming := func(id uint64) bool { return v.CatchingUp[id] && !v.isLeaving(id) && !v.isReplaced(id) }
	if shrinks && len(v.Voters) > 2 && slices.ContainsFunc(v.Learners, upcoming) {
		return nil // a learner will soon be able to take the vote
	}
	if shrinks && v.Early && v.CountHealthy(wanted) < len(wanted) {
		return nil // a new leader does not know yet which members are dispensable
	}
	handsOver := len(wanted) == 2 // only for a sole voter's leadership transfer
	if !handsOver && (v.guesses(wanted) || v.weakens(wanted) || v.withAwayBack().weakens(wanted)) {
		return nil // wait until absent members return, or the lost ones are removed
	}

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

// weakens reports whether the wanted voters have more single points of failure than the current
// ones. With fewer than three members left, one is unavoidable.
func (v *View) weakens(wanted []uint64) bool {
	tolerated := v.criticalVoters(v.Voters)
	if v.staying() < 3 {
		tolerated = max(tolerated, 1)
	}
	return v.criticalVoters(wanted) > tolerated
}

// withAwayBack returns the view as it will be if the members in Away return.
func (v *View) withAwayBack() *View {
	o := *v
	o.Healthy = maps.Clone(v.Healthy)
	maps.Copy(o.Healthy, v.Away)
	return &o
}

// guesses reports whether the step would keep one voter and drop another without a substitute,
// although the leader has heard from neither. The one that it keeps might be lost for good.
func (v *View) guesses(wanted []uint64) bool {
	silent := func(id uint64) bool {
		return !v.Healthy[id] && v.SilentTicks[id] == Unheard && !v.isLeaving(id) && !v.isReplaced(id)
	}
	return len(wanted) < len(v.Voters) && slices.ContainsFunc(wanted, silent) &&
		slices.ContainsFunc(v.Voters, func(id uint64) bool { return silent(id) && !slices.Contains(wanted, id) })
}

// criticalVoters counts the voters whose failure alone would lose the quorum.
func (v *View) criticalVoters(voters []uint64) int {
	if healthy := v.CountHealthy(voters); healthy <= len(voters)/2+1 {
		return healthy
	}
	return 0
}

// staying counts the healthy members that are not leaving.
func (v *View) staying() (count int) {
	for _, id := range slices.Concat(v.Voters, v.Learners) {
		if v.Healthy[id] && !v.isLeaving(id) {
			count++
		}
	}
	return count
}

// deferring returns the view with the removal of the matching members postponed.
func (v *View) deferring(stays func(id uint64) bool) *View {
	o := *v
	o.Leaving = maps.Clone(v.Leaving)
	maps.DeleteFunc(o.Leaving, func(id uint64, _ bool) bool { return stays(id) })
	return &o
}

// canReplace reports whether a voter that lost its data directory can be replaced now. That
// precedes removals, because it needs the votes of the leaving members.
func (v *View) canReplace() bool {
	wanted := v.WantedVoters()
	dropped := func(id uint64) bool { return v.isReplaced(id) && !slices.Contains(wanted, id) }
	return len(wanted) == len(v.Voters) && slices.ContainsFunc(v.Voters, dropped)
}

// isLeaving reports whether a member other than the leader is to be removed.
func (v *View) isLeaving(id uint64) bool { return v.Leaving[id] && id != v.Self }

// isReplaced reports whether a member other than the leader has a replacement.
func (v *View) isReplaced(id uint64) bool { return v.Replaced[id] != 0 && id != v.Self }

// WantedVoters returns the members that should vote.
func (v *View) WantedVoters() []uint64 {
	// In order of preference. Among unhealthy voters, the one heard last is the most likely to
	// return. Dead and replaced voters come last: they only fill up the number until a learner has
	// caught up.
	wanted := []uint64{v.Self}
	add := func(ids []uint64, fits func(id uint64) bool) {
		for _, id := range ids {
			if id != v.Self && !v.isLeaving(id) && fits(id) {
				wanted = append(wanted, id)
			}
		}
	}
	add(v.Voters, func(id uint64) bool { return v.Healthy[id] && !v.isReplaced(id) })
	idle := slices.Clone(v.Voters)
	slices.SortStableFunc(idle, func(a, b uint64) int { return cmp.Compare(v.SilentTicks[a], v.SilentTicks[b]) })
	add(idle, func(id uint64) bool { return !v.Healthy[id] && !v.isDead(id) && !v.isReplaced(id) })
	add(v.Learners, func(id uint64) bool { return v.Healthy[id] && !v.isReplaced(id) })
	add(idle, func(id uint64) bool { return !v.Healthy[id] && v.isDead(id) && !v.isReplaced(id) })
	add(v.Voters, func(id uint64) bool { return v.isReplaced(id) && !v.Healthy[v.Replaced[id]] })
	needsSuccessor := v.Resigning || v.Leaving[v.Self]
	if needsSuccessor && len(wanted) == 2 && len(v.Voters) <= 2 && v.Healthy[wanted[1]] {
		return wanted // only a voter can take over
	}
	size := min(len(wanted), maxVoters)
	return wanted[:size-(1-size%2)]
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

// Change returns a configuration change for one member.
func Change(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
	return &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)}
}

// CountHealthy counts the healthy members among ids.
func (v *View) CountHealthy(ids []uint64) (count int) {
	for _, id := range ids {
		if v.Healthy[id] {
			count++
		}
	}
	return count
}

// MayLeave returns nil if a member can be removed now, or else the reason why not.
func (v *View) MayLeave(id uint64) error {
	if slices.Contains(v.Learners, id) {
		return nil
	}
	if len(v.Voters) == 1 {
		if err := v.MayLead(0); err == nil || errors.Is(err, ErrEarly) && len(v.Learners) > 0 {
			return err
		}
		return errors.New("it is the only voter, and no healthy member could take over: " +
			"add a server with --join first, or stop this one to shut the cluster down")
	}
	after := *v
	after.Leaving = maps.Clone(v.Leaving)
	after.Leaving[id] = true
	if id == v.Self {
		if err := v.MayLead(0); err != nil {
			return err
		}
		for _, other := range v.Voters {
			if other != id && v.Healthy[other] {
				after.Self = other
			}
		}
	}
	voters := after.WantedVoters()
	if !v.Early && after.guesses(voters) {
		return errors.New("two or more other voters are unreachable, " +
			"and it is not known which of them will return: " +
			"restart them, or first remove those that are permanently lost")
	}
	if after.CountHealthy(voters) <= len(voters)/2 {
		if v.Early {
			return ErrEarly
		}
		return fmt.Errorf("this removal would lose quorum: of %d remaining voters only %d are healthy; "+
			"restart the others, or first remove those that are permanently lost",
			len(voters), after.CountHealthy(voters))
	}
	return nil
}

// MayLead returns nil if leadership can be transferred to a member (0 = any), or else the reason
// why not. A learner qualifies only beside a sole voter, which then promotes it first.
func (v *View) MayLead(id uint64) error {
	succeeds := func(learner uint64) bool {
		stays := !v.isLeaving(learner) && !v.isReplaced(learner)
		return (id == 0 || id == learner) && v.Healthy[learner] && stays
	}
	noCandidate := id == 0 && v.CountHealthy(v.Voters) < 2
	switch {
	case len(v.Voters) == 1 && slices.ContainsFunc(v.Learners, succeeds):
		return nil
	case len(v.Voters) == 1 && slices.Contains(v.Learners, id) && v.Early:
		return ErrEarly
	case v.Early && (noCandidate || slices.Contains(v.Voters, id) && !v.Healthy[id]):
		return ErrEarly
	case noCandidate:
		return errors.New("no other member could lead: no other voter is healthy")
	case id == 0:
		return nil
	case !slices.Contains(v.Voters, id) && (len(v.Voters) > 1 || v.Healthy[id]):
		return errors.New("it is a learner, so it cannot lead")
	case !v.Healthy[id]:
		return errors.New("it is unreachable, or has not caught up with the log yet")
	}
	return nil
}

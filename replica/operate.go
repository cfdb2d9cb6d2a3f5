package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// Operators' commands name a desired state, not a step. So a caller can repeat one until it is
// done, also after a lost response or a change of leader.

var (
	// ErrNotLeading means that the command must be sent to the leader.
	ErrNotLeading = errors.New("this server is not the leader")
	// ErrNoMember means that the ID is not a member's.
	ErrNoMember = errors.New("no such member")
)

// Remove asks for a member's removal, which happens as soon as it does not weaken the cluster
// unnecessarily. done reports whether the member has been removed. Any error other than
// ErrNotLeading and ErrNoMember explains why the member must stay; nothing has changed then.
func (n *Node) Remove(now time.Duration, id uint64) (done bool, err error) {
	n.observeClock(now)
	switch m := &n.members; {
	case !n.leading:
		return false, ErrNotLeading
	case !isMember(m.conf, id) && slices.Contains(n.core.Members().GetRemoved(), id):
		return true, nil
	case !isMember(m.conf, id):
		return false, ErrNoMember
	case m.leaving[id]:
		return false, nil
	}
	if err := n.placementView().MayLeave(id); errors.Is(err, placement.ErrEarly) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	n.members.leaving[id] = true
	return false, nil
}

// Replace asks for a member's removal, with the same results as Remove. Unless successor is 0, that
// member takes the removed one's position in the member table, which decides who votes.
func (n *Node) Replace(now time.Duration, id, successor uint64) (done bool, err error) {
	done, err = n.Remove(now, id)
	if n.members.leaving[id] && successor != 0 {
		n.members.successors[id] = successor
	}
	return done, err
}

// TransferLead asks for leadership to move from one member to another; to = 0 chooses the best
// successor. done reports whether from is no longer the leader. Errors are as for Remove.
func (n *Node) TransferLead(now time.Duration, from, to uint64) (done bool, err error) {
	n.observeClock(now)
	switch {
	case !n.leading:
		return false, ErrNotLeading
	case from != n.cfg.MemberID, to == n.cfg.MemberID:
		return true, nil
	case to != 0 && !isMember(n.members.conf, to):
		return false, ErrNoMember
	}
	view := n.placementView()
	if err := view.MayLead(to); errors.Is(err, placement.ErrEarly) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	n.members.resignUntil = n.now + resignFor
	if len(view.Voters) > 1 { // otherwise proposeMembershipChange promotes the successor first
		n.transferLeader(cmp.Or(to, view.HealthySuccessor()))
	}
	return false, nil
}

// resignFor is how long a request for another leader lasts. The operator's client repeats it
// sooner.
const resignFor = 2 * time.Second

// Group returns the leader's view of the members, in the order of their IDs.
func (n *Node) Group() []*dlmv1.MemberInfo {
	view := n.placementView()
	members := n.roster().describe(n.now, view, n.newReport(), n.disputed())
	n.markStall(members, view)
	for _, m := range members {
		m.HoldsFormatBack = n.holdsVersionBack(m.GetMember().GetId())
	}
	return members
}

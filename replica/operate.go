package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// What an operator asks of a group. Each names a state, not a step: whoever gets no answer, or meets another leader than before, asks again.

var (
	// ErrNotLeading: this node does not lead. Ask the leader.
	ErrNotLeading = errors.New("this server is not the leader")
	// ErrNoMember: there is and was no such member.
	ErrNoMember = errors.New("no such member")
)

// Remove has a member leave the group, as soon as that can be done without making the group weaker than it has to be. done says that it is no
// member any more. Other errors than ErrNotLeading and ErrNoMember say why it has to stay; nothing is changed then.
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

// TransferLead has `from` lead no more, but `to`; 0 = the best successor. done says that it leads no more. Errors are as with Remove.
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
	n.members.resignsBy = n.now + resignFor
	if len(view.Voters) > 1 { // otherwise changeMembers promotes the successor first
		n.transferLeader(cmp.Or(to, view.Successor()))
	}
	return false, nil
}

// resignFor is how long a request for another leader holds. The operator's client repeats it sooner.
const resignFor = 2 * time.Second

// Group is what the leader knows of the members, in the order of their ids.
func (n *Node) Group() []*dlmv1.MemberInfo {
	return n.roster().describe(n.now, n.placementView(), n.newReport(), n.disputed())
}

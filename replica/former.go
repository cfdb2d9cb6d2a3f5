package replica

import (
	"bytes"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// formerSide is about members that were removed, and so about the end of a change of the group.
//
// A change ends with an entry of the log. A voter that has this entry, and has not heard that it is committed, still asks the voters from before
// the change when it stands for election. So a member that was removed stays, and answers, until a majority of the voters has told it to go.
// They do so when their disks know that the change is over.
type formerSide struct {
	out    bool            // the log says that this node is no member any more
	told   map[uint64]bool // voters that have told it to go
	lookAt time.Duration   // when it asks again whether it still is one
	change uint64          // position of the last change that was applied
	known  uint64          // position up to which the disk knows that the log is committed
}

// askEvery is how often a learner asks that.
const askEvery = 3 * time.Second

// formerMember tells a server that was removed, and says whether it was.
func (n *Node) formerMember(from uint64) bool {
	f := &n.members.former
	if !n.wasMember(from) || f.change > f.known {
		return false
	}
	cluster := n.core.ClusterID()
	r := &dlmv1.PeerRemoved{ClusterId: cluster[:], Member: from}
	for _, id := range n.members.conf.GetVoters() {
		r.Voters = append(r.Voters, n.roster().record(id))
	}
	n.tell(from, &dlmv1.PeerMessage{Removed: r})
	return true
}

func (n *Node) wasMember(id uint64) bool {
	return !isMember(n.members.conf, id) && slices.Contains(n.core.Members().GetRemoved(), id)
}

// wasRemoved takes the word of a member that this one is none any more. By now another member may have the address of the one that is meant, and
// get its messages. Voters that have not said so yet are asked.
func (n *Node) wasRemoved(from uint64, r *dlmv1.PeerRemoved) {
	cluster, f := n.core.ClusterID(), &n.members.former
	if !bytes.Equal(r.GetClusterId(), cluster[:]) || r.GetMember() != 0 && r.GetMember() != n.cfg.MemberID {
		return
	}
	if f.told == nil {
		f.told = map[uint64]bool{}
	}
	f.told[from] = true
	silent := slices.DeleteFunc(slices.Clone(r.GetVoters()), func(v *dlmv1.Member) bool { return f.told[v.GetId()] })
	if 2*len(silent) < len(r.GetVoters()) || len(silent) == 0 {
		n.fail(ErrRemoved)
		return
	}
	for _, v := range silent {
		n.tellAt(v.GetAddress(), v.GetId(), &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: n.unnumbered()}})
	}
}

// stillThere has a member ask the voters that it knows whether it still is one, if nobody would tell it: a learner that was removed while it was
// down never stands for election, and would wait for ever.
func (n *Node) stillThere() {
	f := &n.members.former
	if !n.log.busy {
		f.known = n.log.written.GetCommit()
	}
	if n.now < f.lookAt || !f.out && !slices.Contains(n.members.conf.GetLearners(), n.cfg.MemberID) {
		return
	}
	f.lookAt = n.now + askEvery
	if f.out {
		f.lookAt = n.now + joinEvery
	}
	for _, id := range n.members.conf.GetVoters() {
		n.tell(id, &dlmv1.PeerMessage{Join: &dlmv1.PeerJoin{Member: n.unnumbered()}})
	}
}

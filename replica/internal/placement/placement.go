// Package placement decides which members vote, and which one should lead. The leader describes the
// cluster in a View, and gets the next configuration change, or the reason why a member may not
// leave or lead. Repeating NextChange converges on an odd number of voters, at most five, with all
// other members as learners. No step leaves the voters without a healthy quorum.
//
//	voters.go     which members should vote
//	change.go     which step towards them comes next, and when it must wait
//	operator.go   whether an operator may remove a member, or make it the leader
//
// A Monitor sees a View on every tick. It finds the members that stay out of service. It moves
// leadership when the leader makes no progress (stall.go), is starved of CPU time (starved.go), or
// has a full or slow disk, while a quorum of the others can do better.
package placement

import "math"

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
	Members          []Member          // the member table; earlier entries are preferred as voters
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

// CountHealthy counts the healthy members among ids.
func (v *View) CountHealthy(ids []uint64) (count int) {
	for _, id := range ids {
		if v.Healthy[id] {
			count++
		}
	}
	return count
}

// isDead reports whether a member has been out of service for Grace.
func (v *View) isDead(id uint64) bool { return v.Service[id].Out >= Grace }

// isLeaving reports whether a member other than the leader is to be removed.
func (v *View) isLeaving(id uint64) bool { return v.Leaving[id] && id != v.Self }

// isReplaced reports whether a member other than the leader has a replacement.
func (v *View) isReplaced(id uint64) bool { return v.Replaced[id] != 0 && id != v.Self }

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
				// If the names differ, another machine has taken the address, and this member may still
				// return at a new one.
				return earlier.Name == later.Name || v.Service[id].Out >= lostAfter
			}
			switch e, l := earlier.ID, later.ID; {
			case lost(e):
				replaced[e] = l
			case lost(l) && !v.CatchingUp[l] && v.Healthy[e]: // l lost its directory after asking to join
				replaced[l] = e
			}
		}
	}
	return replaced
}

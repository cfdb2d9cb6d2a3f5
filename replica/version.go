package replica

import (
	"fmt"
	"slices"

	"dlm/core"
)

// The version of new batches decides what Apply does (core.Version2). All members have to know it, or those that do not would stop. So a group goes
// on with the version that it has until every member has said that it applies a newer one. Then the leader writes that. Nobody has to ask for it: one server
// alone does the same when a newer program starts, and in a group the last member that is upgraded is the moment from which nobody goes back.
//
//	members' programs    1 1 1 -> 2 1 1 -> 2 2 1 -> 2 2 2
//	written              1        1        1        2

// leadVersion is what this node begins to write when it begins to lead.
func (n *Node) leadVersion() {
	n.cfg.BatchVersion = n.newest
	if n.peers.several {
		n.cfg.BatchVersion = min(n.newest, max(n.core.Version(), n.cfg.OldestVersion))
	}
}

// raiseVersion has the leader write what all members apply, once it has heard every one of them.
func (n *Node) raiseVersion() {
	if !n.leading || n.cfg.BatchVersion >= n.newest {
		return
	}
	all := n.newest
	for _, id := range slices.Concat(n.members.conf.GetVoters(), n.members.conf.GetLearners()) {
		r, heard := n.members.reports.heard[id]
		switch {
		case id == n.cfg.MemberID:
		case !heard || n.now > r.at+arriving:
			return
		default:
			all = min(all, max(r.GetBatchVersion(), core.Version1))
		}
	}
	n.cfg.BatchVersion = max(n.cfg.BatchVersion, all)
}

// WrittenVersion is the version of the batches that this node writes while it leads. Every member applies it.
func (n *Node) WrittenVersion() uint64 { return n.cfg.BatchVersion }

// knows refuses a batch that another member has written for newer programs than this one.
func (n *Node) knows(index, version uint64) error {
	if version <= n.newest {
		return nil
	}
	return fmt.Errorf("%w: entry %d has version %d, this server supports up to %d; start a newer server", ErrUnknownEntry, index, version, n.newest)
}

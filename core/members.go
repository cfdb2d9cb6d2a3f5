package core

import dlmv1 "dlm/api/dlm/v1"

// Members returns the members as of the last entry that changed them, or nil if the cluster has never
// had more than one. The caller must not modify them. Raft's configuration says which are voters.
func (c *Core) Members() *dlmv1.Members { return c.members }

// QuietUntil returns the cluster time before which only operator sessions may be opened. Until then,
// clients of the cluster that this one replaces may still believe that they hold locks.
func (c *Core) QuietUntil() (stamp uint64) {
	for _, f := range c.members.GetFormer() {
		stamp = max(stamp, f.GetQuietUntil())
	}
	return stamp
}

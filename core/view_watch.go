package core

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/reject"
)

// Core keeps no state for watches. The caller validates a watch with Read, learns from Output.Events
// which locks have changed, and describes them with Glance.

func (c *Core) checkWatch(op *dlmv1.WatchLocks) reject.Rejection {
	switch {
	case op.GetLock() == "":
		return reject.Rejection{}
	case op.GetPrefix() != "":
		return reject.Invalid("a watch takes either a lock or a prefix, not both")
	}
	return c.checker().Lock(op.GetLock())
}

// glanceBytes roughly limits a watch's description of one lock. GetLock returns the rest.
const glanceBytes = 16 << 10

// Glance describes a lock, which may be free, for a watch. With holdersOnly it omits the waiters.
func (c *Core) Glance(lock string, holdersOnly bool) *dlmv1.LockInfo {
	info, _ := c.lockInfo(&dlmv1.GetLock{Lock: lock}, glanceBytes, !holdersOnly)
	return info
}

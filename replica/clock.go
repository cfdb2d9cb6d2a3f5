package replica

import (
	"time"

	"dlm/replica/internal/frontend"
)

// Leases are measured in cluster time. The leader counts it on its monotonic clock, and writes it
// into every batch as the batch's stamp. The lock table sees only stamps, and keeps each deadline
// as one, so the members' clocks need not agree.
//
// A new leader resumes cluster time from the last stamp in the log (startLeading), because only a
// logged stamp is known to every later leader:
//
//	real time      --------------------------------------------------------------->
//	old leader     stamp 100 ... counts on to 103, fails
//	new leader                                           elected: 100, 101, 102 ...
//
// A lease with deadline 110 has 10 left when the new leader starts. Neither the time without a
// leader nor the time that the old leader counted but did not log is charged to it. So a change of
// leader can lengthen a lease but never shortens it, and no lock is granted again while its holder
// may still rely on it.
//
// The cost is that a dead client's locks are released later. To bound that, an idle leader logs an
// empty batch now and then while the lock table has deadlines.
//
// stampEvery and maxUnloggedAtTransfer normally limit the time that one change of leader loses. More
// is lost while the leader cannot log: its disk is stalled or low on space (nextStamp), or proposals
// are blocked. The losses add up, so cluster time stands still if idle leaders keep crashing within
// stampEvery. All of this only lengthens leases.
const (
	// stampEvery is the interval of an idle leader's empty batches. It normally bounds the cluster time
	// that a crash loses.
	stampEvery = 5 * time.Second
	// maxUnloggedAtTransfer is the most time that a leader normally leaves unlogged when it stops or
	// transfers leadership. It is not 0, so that a busy leader's clients do not wait for another
	// entry.
	maxUnloggedAtTransfer = 100 * time.Millisecond
)

// clusterClock is cluster time as the leader counts it: the last stamp that it has proposed or
// resumed from, plus the time on its monotonic clock since then. So cluster time never runs faster
// than a leader's clock, and never jumps.
type clusterClock struct {
	stamp    uint64
	at       time.Duration // the monotonic clock's reading at that stamp
	stopping bool          // Stop has been called since that stamp, so a final stamp may be due
	offered  bool          // a transfer of leadership has begun since that stamp
}

// read returns the cluster time at a clock reading, which must not precede the last stamp.
func (c clusterClock) read(now time.Duration) uint64 {
	if now < c.at {
		panic(broken("clock reading %v precedes reading %v, at which cluster time was %d", now, c.at, c.stamp))
	}
	return c.stamp + uint64(now-c.at)
}

// when returns the clock reading at which cluster time reaches a stamp.
func (c clusterClock) when(stamp uint64) time.Duration {
	if stamp <= c.stamp {
		return c.at
	}
	const farthest = 1 << 62 // longer than any process lives, and the sum cannot overflow
	return c.at + time.Duration(min(stamp-c.stamp, farthest))
}

// nextStamp returns the clock reading at which an empty batch is due to log the time, if one is.
func (c clusterClock) nextStamp(disk DiskLevel) (at time.Duration, ok bool) {
	if c.stopping {
		return c.at + maxUnloggedAtTransfer, true
	}
	// The rest of a nearly full log is reserved for renewals and releases.
	return c.at + stampEvery, disk < DiskLow
}

// proposeStamp logs an empty batch if proposals are possible, even while the leader's disk is busy.
func (n *Node) proposeStamp() {
	if n.leading && !n.proposalsBlocked() {
		n.proposeBatch(n.newBatch(n.clock.read(n.now)), frontend.Proposal{})
	}
}

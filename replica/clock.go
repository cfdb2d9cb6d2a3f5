package replica

import (
	"time"

	"dlm/replica/internal/frontend"
)

// A new leader resumes cluster time from the last stamp in the log, because only a logged stamp is
// known to every later leader. Time that a leader has counted but not logged is therefore added to
// every lease when it goes. While the lock table has deadlines, empty batches limit that time.
const (
	// stampEvery is the most time that is lost when a leader dies.
	stampEvery = 5 * time.Second
	// stampSlack is the most that is lost when it stops or transfers leadership. A busy leader has
	// just logged a stamp, and its clients need not wait for another.
	stampSlack = 100 * time.Millisecond
)

// clock is cluster time as the leader counts it: the last stamp that it has proposed or resumed
// from, plus what its monotonic clock has counted since. So cluster time never outruns a leader's
// clock and never jumps.
type clock struct {
	stamp    uint64
	at       time.Duration
	stopping bool // the node has been told to stop since
}

// read is the stamp at a clock reading that is not before the base.
func (c clock) read(now time.Duration) uint64 {
	if now < c.at {
		panic(broken("the clock shows %v, and %v when cluster time was %d", now, c.at, c.stamp))
	}
	return c.stamp + uint64(now-c.at)
}

// when is the clock reading at which the stamp is reached.
func (c clock) when(stamp uint64) time.Duration {
	if stamp <= c.stamp {
		return c.at
	}
	ahead := stamp - c.stamp
	if ahead > uint64(1<<62) {
		ahead = 1 << 62 // farther than any process lives
	}
	return c.at + time.Duration(ahead)
}

// nextStamp returns the clock reading at which a batch is due only to log the time, if one is. What
// is left of a nearly full log is for renewals and releases.
func (c clock) nextStamp(disk DiskLevel) (at time.Duration, ok bool) {
	if c.stopping {
		return c.at + stampSlack, true
	}
	return c.at + stampEvery, disk < DiskLow
}

// transferLeader starts a leadership transfer, and logs the time first. Raft lets the successor
// campaign only when it has that entry, so this does not wait for the leader's own disk.
// It does nothing without a successor (0), or while another transfer is in progress.
func (n *Node) transferLeader(to uint64) {
	if to == 0 || n.rn.BasicStatus().LeadTransferee != 0 {
		return
	}
	if _, deadlines := n.core.NextDeadline(); deadlines && n.now >= n.lead.at+stampSlack {
		n.proposeStamp()
	}
	n.rn.TransferLeader(to)
	n.pump()
}

// proposeStamp logs an empty batch if proposals are possible, even while the leader's disk is busy.
func (n *Node) proposeStamp() {
	if n.leading && !n.proposalsWait() {
		n.proposeBatch(n.newBatch(n.lead.read(n.now)), frontend.Proposal{})
	}
}

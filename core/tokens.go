package core

import "math"

// Tokens and session IDs are counters. Where their latest values may have been lost, they continue
// at a value that follows from the wall clock alone: in a new cluster, after a restore, and after a
// restart. The value does not depend on the counter, so repeated jumps of a clock do not add up.

const (
	tokenShift = 11
	// clockLimit is the start of the year 2100, in milliseconds since 1970. Its token leaves more
	// than 6e14 tokens below 2^53.
	clockLimit = 4_102_444_800_000
)

// FirstToken returns the token at which the counter starts, given the wall clock in milliseconds since
// 1970. It is never 0. It exceeds all earlier tokens as long as grants have averaged under two million
// a second (G3). Pass the clock's reading through PlausibleMillis first.
func FirstToken(wallMillis uint64) uint64 {
	return min(wallMillis, math.MaxUint64>>tokenShift)<<tokenShift | 1
}

// PlausibleMillis returns a reading of the wall clock, or 0 if it is before 1970 or after 2099.
// Clamping such a reading instead would put the counter permanently ahead of every correct clock.
func PlausibleMillis(unixMillis int64) uint64 {
	if unixMillis < 0 || unixMillis >= clockLimit {
		return 0
	}
	return uint64(unixMillis)
}

// raiseCounters applies Batch.token_floor. It also raises session IDs, so that a client whose session
// was lost in a rollback cannot renew another client's session.
func (c *Core) raiseCounters(version, floor uint64) {
	if floor == 0 {
		return
	}
	if version >= sessionGap {
		c.openGap()
		c.sessions.lastID = max(c.sessions.lastID, plusGap(floor-1))
	}
	c.lastToken = max(c.lastToken, floor-1)
	c.sessions.lastID = max(c.sessions.lastID, floor-1)
}

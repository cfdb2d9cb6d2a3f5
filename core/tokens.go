package core

import (
	"math"
)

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

// Session IDs run far above the tokens, so that a token that is given as a session ID
// names no session. The IDs stay consecutive between jumps, which sessionAfter relies on.
//
//	0 ......... tokens -> ......... session IDs -> ......... 2^53
//	            |<------ the gap ------>|
//
// When the token counter jumps, the session IDs jump to plusGap of its new value. plusGap is monotonic,
// so whenever the tokens continue above all earlier ones, the IDs do too.

const (
	// fullGap is the usual size of the gap. Added to the token of any plausible clock reading, it
	// leaves more than 3e14 IDs below 2^53.
	fullGap = 1 << 48
	// exactLimit is where a float64 stops holding every integer.
	exactLimit = 1 << 53
	// setByClock is less than the token that the clock gives at 01:00 on 1 January 1970. A lower
	// counter was not set by a clock, and gets no gap.
	setByClock = 1 << 32
)

// gapAbove returns the distance from a counter to the session IDs. Above a high token floor, tokens
// and IDs each get half of the numbers that are left.
func gapAbove(counter uint64) uint64 {
	if counter < setByClock || counter >= exactLimit {
		return 0
	}
	return min(fullGap, (exactLimit-counter)/2)
}

func plusGap(counter uint64) uint64 { return counter + gapAbove(counter) }

// hasGap reports whether the session IDs are far above the tokens. Grants narrow the gap, so half of
// it is enough.
func (c *Core) hasGap() bool {
	gap := gapAbove(c.lastToken)
	return gap > 0 && c.sessions.lastID > c.lastToken+gap/2
}

// openGap moves the session IDs away from the tokens, unless they are there already.
func (c *Core) openGap() {
	if gapAbove(c.lastToken) > 0 && !c.hasGap() {
		c.sessions.lastID = plusGap(max(c.sessions.lastID, c.lastToken))
	}
}

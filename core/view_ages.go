package core

import "time"

// This file measures how long locks have been held, to find hung jobs. Age alone cannot tell a hung job
// from an application's elected leader: both hold their lock for days. But their rivals differ. A
// leader's rivals wait in the queue, whereas each later run of a job makes a try (an acquire that must
// not wait) and gives up. So a hold remembers when it last made a try fail. No decision depends on
// that.

const (
	// minBlockingAge keeps ordinary contention from writing to holds.
	minBlockingAge = uint64(time.Second)
	// blockingMemory is how long a failed try counts. It spans two runs of a daily job, but is finite,
	// so that an alert raised by one stray try of a leader's lock eventually ends.
	blockingMemory = uint64(25 * time.Hour)
)

// agesPerScan bounds the work of one call of ScanAges, apart from the locks that are not indexed.
const agesPerScan = 1024

// Ages says for how long a lock has been in use, in nanoseconds up to the last entry.
type Ages struct {
	Lock string
	Hold uint64 // of the oldest hold that is not kept, or 0
	Kept uint64 // of the oldest kept hold, or 0
	Wait uint64 // of the oldest waiter, or 0
	// Blocking is the age that a hold without a deadline had when it last made a try fail, or 0 if none
	// has done so within blockingMemory.
	Blocking uint64
}

// ScanAges visits a bounded number of locks. Start with "", and pass each result to the next call
// until it is "". Entries may be applied in between: every lock that exists throughout is visited at
// least once.
func (c *Core) ScanAges(from string, visit func(Ages)) (next string) {
	if from == "" { // the recent locks go first, because they may move into the index behind the scan
		for l := c.locks.names.firstRecent; l != nil; l = l.link.Next {
			visit(c.agesOf(l))
		}
	}
	visited := 0
	for l := range c.locks.names.sorted.From(from) {
		if visited == agesPerScan {
			return l.name
		}
		visit(c.agesOf(l))
		visited++
	}
	return ""
}

func (c *Core) agesOf(l *lock) Ages {
	ages := Ages{Lock: l.name}
	if h := l.holds.First; h != nil {
		ages.Hold = c.now - h.granted
	}
	if h := c.locks.kept.from(l, 0); h != nil {
		ages.Kept = c.now - h.granted
	}
	if w := l.waiters.First; w != nil {
		ages.Wait = c.now - w.since
	}
	_, ages.Blocking = c.blockingHold(l)
	return ages
}

// blockingHold returns Ages.Blocking, and the hold that has it. A failed try is recorded on the newest
// hold that blocked it. In a named pool that can be any hold, depending on the try's selector, so all
// are examined.
func (c *Core) blockingHold(l *lock) (blocking *hold, age uint64) {
	consider := func(h *hold) {
		at := h.options.get().blockedAt
		if at > h.granted+age && c.now-at <= blockingMemory {
			blocking, age = h, at-h.granted
		}
	}
	if c.namedOf(l.name) != nil {
		for h := range l.holds.All() {
			if h.deadline() == 0 {
				consider(h)
			}
		}
	} else if h := c.openEndedHold(l); h != nil {
		consider(h)
	}
	return blocking, age
}

// noteFailedTry records that a try has found a lock busy. l may be nil.
func (c *Core) noteFailedTry(l *lock, asked *acquireOptions) {
	if h := c.openEndedHoldFor(l, asked); h != nil && c.now-h.granted >= minBlockingAge {
		c.changeOptions(h).blockedAt = c.now
		c.locks.suspectIfStuck(h)
	}
}

// openEndedHold returns the lock's newest hold, unless that will end by itself. So a semaphore counts
// as stuck only while none of its permits change hands. l may be nil.
func (c *Core) openEndedHold(l *lock) *hold {
	if l == nil || l.holds.Last == nil || l.holds.Last.deadline() != 0 {
		return nil
	}
	if c.locks.kept.after(l, l.holds.Last.token) != nil {
		return nil
	}
	return l.holds.Last
}

// openEndedHoldFor returns the newest hold that blocks an acquire, or nil if that hold will end by
// itself. In a named pool it considers only the holds whose slots the acquire could use.
func (c *Core) openEndedHoldFor(l *lock, asked *acquireOptions) (newest *hold) {
	if l == nil || c.namedOf(l.name) == nil {
		return c.openEndedHold(l)
	}
	n, d := c.namedOf(l.name), asked.demand()
	if n.fits(d, c.occupied(l)) { // the try failed because of a waiter's claim, or at another lock
		return nil
	}
	usable := n.usable(d)
	for h := range c.locks.allHolds(l) {
		if h.occupies().Overlaps(usable) {
			newest = h
		}
	}
	if newest == nil || newest.deadline() != 0 {
		return nil
	}
	return newest
}

// OpenEndedHold returns the token and the age of a lock's newest hold. It returns 0, 0 if the lock has
// no hold, or if that hold will end by itself because it has a hold limit or is revoked.
func (c *Core) OpenEndedHold(name string) (token, age uint64) {
	h := c.openEndedHold(c.locks.byName[name])
	if h == nil {
		return 0, 0
	}
	return h.token, c.now - h.granted
}

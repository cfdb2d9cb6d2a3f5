package core

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/invariant"
)

// A try is an acquire that must not wait. A hold is stuck if it recently made a try fail, and was older
// than stuckAge at that time (see view_ages.go). lockTable.suspects indexes the locks that may have
// such a hold, so that a read need not visit the others. A lock enters the index with such a failed
// try, and stays until it is free. Snapshots do not contain the index, and no decision depends on it.

// stuckAge is the default threshold of the alert LockIsStuck.
const stuckAge = uint64(time.Hour)

func (h *hold) failedLateTry() bool { return h.options.get().blockedAt > h.granted+stuckAge }

// suspectIfStuck is called when a hold has made a try fail, or was loaded from a snapshot.
func (t *lockTable) suspectIfStuck(h *hold) {
	if h.failedLateTry() && !h.lock.suspect {
		h.lock.suspect = true
		t.suspects.Add(h.lock)
	}
}

// stuckHold returns the lock's stuck hold, or nil.
func (c *Core) stuckHold(l *lock) *hold {
	h, age := c.blockingHold(l)
	if age <= stuckAge {
		return nil
	}
	return h
}

// maxUnlistedMarks bounds the search for a failed try among the holds that a read does not list.
const maxUnlistedMarks = 256

// addFailedTry sets Holder.FailedTry for a read that asks for explanations. l may be nil. A failed try
// is recorded ("marked") only on the newest hold, but the older holds blocked it too, so they get the
// same time.
func (c *Core) addFailedTry(info *dlmv1.LockInfo, l *lock) {
	if len(info.Holders) == 0 {
		return
	}
	if c.namedOf(l.name) != nil {
		c.addOwnFailedTries(info.Holders, l)
		return
	}
	marked := c.lastMarkedHold(l, info.Holders)
	if marked == nil {
		return
	}
	p := c.pools.find(l.name)
	for _, holder := range info.Holders {
		alsoInTheWay := holder.Token < marked.token && (p == nil || p.anyInService(holder.Slots))
		if holder.Token == marked.token || alsoInTheWay {
			holder.FailedTry = marked.options.blockedAt
		}
	}
}

// addOwnFailedTries sets Holder.FailedTry in a named pool. Each holder gets only its own hold's mark,
// because the try may not have matched the slots of the older holds.
func (c *Core) addOwnFailedTries(listed []*dlmv1.Holder, l *lock) {
	for h := range c.locks.allHolds(l) {
		c.scanned++
		if h.token != listed[0].Token {
			continue
		}
		listed[0].FailedTry = h.options.get().blockedAt
		if listed = listed[1:]; len(listed) == 0 {
			return
		}
	}
}

// lastMarkedHold returns the newest hold that a try has marked, or nil. That hold has the latest mark.
// The search ends at the first of the listed holders.
func (c *Core) lastMarkedHold(l *lock, listed []*dlmv1.Holder) *hold {
	first, last := listed[0].Token, listed[len(listed)-1].Token
	unlisted := 0
	for h := l.holds.Last; h != nil && h.token >= first && unlisted < maxUnlistedMarks; h = h.inLock.Prev {
		if h.options.get().blockedAt != 0 {
			return h
		}
		if h.token > last {
			unlisted++
			c.scanned++
		}
	}
	return nil
}

func (c *Core) checkSuspects() error {
	indexed, err := c.locks.suspects.Check("suspects'")
	if err != nil {
		return err
	}
	marked := 0
	for l := range c.locks.order.All() {
		if l.suspect {
			marked++
		} else if h := l.holds.Last; h != nil && h.failedLateTry() {
			return invariant.Broken("lock %q may be stuck, but is no suspect", l.name)
		}
	}
	if marked != indexed {
		return invariant.Broken("%d locks are suspects, but %d are indexed", marked, indexed)
	}
	return nil
}

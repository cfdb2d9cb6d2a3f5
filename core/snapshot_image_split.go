package core

// splitLock is a lock with too many holds and waiters to encode at once. An Image (an incremental
// snapshot) splits it into several records:
//
//	name  delay  -        -          first, when the cursor reaches the lock or the lock changes
//	name  -      hold...  waiter...  one for each step of the image
//	name  -      hold     -          early, for a hold that is about to change or be removed
//	name  -      -        waiter     early, for a waiter that is about to be removed
//
// Waiters never change. Tokens and waiter IDs only grow, so comparing them shows whether an item is
// newer than the image, and whether a cursor has passed it.
type splitLock struct {
	lock       *lock
	holds      holdCursor
	nextWaiter *waiter // nil once all are encoded
}

// splitLocks tracks the split locks that an Image has begun and not finished.
type splitLocks struct {
	maxItems int // holds and waiters in one record
	queue    []*splitLock
	byLock   map[*lock]*splitLock

	lastToken, lastWaiter uint64          // when the image began
	early                 map[uint64]bool // tokens of the holds that were encoded early

	// Reused buffers for the items of one record.
	holds   []*hold
	waiters []*waiter
}

// nextHold returns the hold at the lock's cursor, or nil if the remaining ones are newer than the image.
func (x *splitLocks) nextHold(at *splitLock) *hold {
	h := at.holds.at()
	if h == nil || h.token > x.lastToken {
		return nil
	}
	return h
}

// waiterInImage returns w if it existed when the image began, and otherwise nil.
func (x *splitLocks) waiterInImage(w *waiter) *waiter {
	if w == nil || w.id > x.lastWaiter {
		return nil
	}
	return w
}

// holdPending reports whether the image has yet to encode a hold of this lock.
func (x *splitLocks) holdPending(at *splitLock, h *hold) bool {
	next := x.nextHold(at)
	cursorPassed := next == nil || h.token < next.token
	return !cursorPassed && h.token <= x.lastToken && !x.early[h.token]
}

// waiterPending reports whether the image has yet to encode a waiter of this lock.
func (x *splitLocks) waiterPending(at *splitLock, w *waiter) bool {
	cursorPassed := at.nextWaiter == nil || w.id < at.nextWaiter.id
	return !cursorPassed && x.waiterInImage(w) != nil
}

// beginSplitLock encodes the first record of a lock, and queues the lock for the others.
func (i *Image) beginSplitLock(l *lock) {
	i.lockEncoder().hashLock(l)
	i.lockEncoder().lockPart(l, l.delay, nil, nil)
	x := &i.split
	if x.byLock == nil {
		x.byLock, x.early = map[*lock]*splitLock{}, map[uint64]bool{}
	}
	at := &splitLock{lock: l, holds: i.c.locks.firstHold(l), nextWaiter: x.waiterInImage(l.waiters.First)}
	x.queue = append(x.queue, at)
	x.byLock[l] = at
}

// continueSplitLock encodes the next record of the first queued lock. It returns its cost, in records.
func (i *Image) continueSplitLock() int {
	x, n := &i.split, 0
	at := x.queue[0]
	x.holds, x.waiters = x.holds[:0], x.waiters[:0]
	for h := x.nextHold(at); h != nil && n < x.maxItems; h = x.nextHold(at) {
		if !x.early[h.token] {
			x.holds = append(x.holds, h)
		}
		i.c.locks.skip(&at.holds, h)
		n++
	}
	for ; at.nextWaiter != nil && n < x.maxItems; n++ {
		x.waiters = append(x.waiters, at.nextWaiter)
		at.nextWaiter = x.waiterInImage(at.nextWaiter.inLock.Next)
	}
	if len(x.holds)+len(x.waiters) > 0 {
		i.lockEncoder().lockPart(at.lock, nil, x.holds, x.waiters)
	}
	if x.nextHold(at) == nil && at.nextWaiter == nil {
		x.queue = x.queue[1:]
		delete(x.byLock, at.lock)
	}
	return max(n, 1)
}

// preserveHold makes sure that a hold is encoded: with its whole lock, or in a record of its own if
// the lock is split.
func (i *Image) preserveHold(h *hold) {
	i.lock(h.lock)
	x := &i.split
	at := x.byLock[h.lock]
	if at == nil || !x.holdPending(at, h) {
		return
	}
	x.early[h.token] = true
	i.lockEncoder().lockPart(h.lock, nil, []*hold{h}, nil)
}

// willMoveHold preserves a hold that leaves its list or index, and moves its lock's cursor off it. If
// the cursor meets the hold again among the kept ones, it skips the hold, because splitLocks.early
// lists it.
func (i *Image) willMoveHold(h *hold) {
	i.preserveHold(h)
	if at := i.split.byLock[h.lock]; at != nil {
		i.c.locks.skip(&at.holds, h)
	}
}

// willRemoveHold preserves a hold that ends, and moves its lock's cursor off it.
func (i *Image) willRemoveHold(h *hold) {
	i.willMoveHold(h)
	delete(i.split.early, h.token)
}

// willRemoveWaiter preserves a waiter, and moves its lock's cursor off it.
func (i *Image) willRemoveWaiter(w *waiter) {
	i.lock(w.lock)
	x := &i.split
	at := x.byLock[w.lock]
	if at == nil || !x.waiterPending(at, w) {
		return
	}
	i.lockEncoder().lockPart(w.lock, nil, nil, []*waiter{w})
	if at.nextWaiter == w {
		at.nextWaiter = x.waiterInImage(w.inLock.Next)
	}
}

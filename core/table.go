package core

import (
	"bytes"

	dlmv1 "dlm/api/dlm/v1"
)

// lock is a name that is held, waited for, or in lock-delay. A free lock has no record.
type lock struct {
	name         string
	holds        list[hold, holdInLock]     // in order of token. G1: one exclusive hold, or shared ones only
	waiters      list[waiter, waiterInLock] // in order of id. L3: the first cannot be granted now
	delay        *lockDelay                 // nobody is granted the lock before it; nil = no delay runs
	link         node[lock]
	imageEpoch   uint32 // see Image
	indexed      bool   // see lockNames
	hasSemaphore bool   // see permits
	leaving      bool   // see leaveQueues
}

// delayedUntil is the end of the lock-delay that runs; 0 = none does.
func (l *lock) delayedUntil() uint64 {
	if l.delay == nil {
		return 0
	}
	return l.delay.at
}

// lockDelay keeps a lock from being granted after the loss of a hold.
type lockDelay struct {
	deadline
	who string // the client that lost the hold, and whose quota it counts for; "" = nobody
}

// hold is one session's hold of a lock.
type hold struct {
	lock    *lock
	session *session
	token   uint64
	granted uint64
	// sequence of its acquire; 0 = of one that an older release has granted
	sequence uint64
	options  *acquireOptions // nil = none
	expiry   *ending         // nil = time alone does not end it
	mode     dlmv1.Mode
	revoked  bool // the token is invalid, the lock is blocked until deadline

	inLock, inSession node[hold]
}

// terms are what an acquire asks for besides the lock. Most ask for nothing; then there is no record, which counts as
// zeros.
type acquireOptions struct {
	holdLimit uint64 // hold limit; 0 = none
	lockDelay uint64 // lock-delay after an involuntary loss
	value     []byte

	permits uint64 // that the lock has; 0 = any number may share it
	weight  uint64 // how many of them it takes; without permits, of a waiter: see replaces

	suspended share // of an exclusive hold: what it had of a semaphore before its upgrade

	valueChanged bool // the value is no longer that of the acquire
}

// share is a hold's part of a semaphore. The zero value means none.
type share struct{ permits, weight uint64 }

var noOptions acquireOptions

func (t *acquireOptions) get() *acquireOptions {
	if t == nil {
		return &noOptions
	}
	return t
}

// ending is how time alone ends a hold.
type ending struct {
	timer deadline // end of the hold limit, or of the block once it is revoked
	why   string   // of the revoke
}

// deadline is the end of the hold limit, or of the block once it is revoked; 0 = none.
func (h *hold) deadline() uint64 {
	if h.expiry == nil {
		return 0
	}
	return h.expiry.timer.at
}

func (h *hold) revokeReason() string {
	if h.expiry == nil {
		return ""
	}
	return h.expiry.why
}

// waiter is an acquire that waits. Its sequence has a slot of kind slotWaiting in its session's window.
type waiter struct {
	id             uint64
	lock           *lock
	session        *session
	sequence       uint64
	since          uint64
	options        *acquireOptions // nil = none
	timer          *deadline       // of the wait timeout; nil = none
	mode           dlmv1.Mode
	multiLock      bool // its acquire waits for other locks too: see acquireAll
	cancelWithCall bool // Acquire.cancel_with_call, from Version4 on

	inLock, inSession node[waiter]
}

// The lists that there are.
type (
	lockInOrder     struct{}
	sessionInOrder  struct{}
	fileInOrder     struct{}
	holdInLock      struct{}
	holdInSession   struct{}
	waiterInLock    struct{}
	waiterInSession struct{}
)

func (lockInOrder) of(l *lock) *node[lock]          { return &l.link }
func (sessionInOrder) of(s *session) *node[session] { return &s.link }
func (fileInOrder) of(f *file) *node[file]          { return &f.link }
func (holdInLock) of(h *hold) *node[hold]           { return &h.inLock }
func (holdInSession) of(h *hold) *node[hold]        { return &h.inSession }
func (waiterInLock) of(w *waiter) *node[waiter]     { return &w.inLock }
func (waiterInSession) of(w *waiter) *node[waiter]  { return &w.inSession }

// lockTable holds the locks that are not free.
type lockTable struct {
	byName map[string]*lock
	order  list[lock, lockInOrder] // in the order they ceased to be free
	names  lockIndex

	semaphores map[*lock]*semaphore // of those that are counted
	upgrades   map[*lock]*waiter    // who shares a lock and waits to have it alone
	delays     map[string]int       // lock-delays by lockDelay.who
	refusing   bool                 // who has lost the right to wait is being refused: see entitled
	joined     []*lock              // that were granted with others, and whose queues may move: see serveJoined

	spareLocks   pool[lock]
	spareHolds   pool[hold]
	spareWaiters pool[waiter]
	spareOptions pool[acquireOptions]
	spareEndings pool[ending]
	spareTimers  pool[deadline]
}

func newLockTable() lockTable {
	return lockTable{byName: map[string]*lock{}, semaphores: map[*lock]*semaphore{}, upgrades: map[*lock]*waiter{}, delays: map[string]int{}}
}

func (t *lockTable) add(name string) *lock {
	l := t.spareLocks.get()
	l.name = name
	t.byName[name] = l
	t.order.push(l)
	t.names.added(l)
	return l
}

// sweep removes the record of a lock that has become free.
func (c *Core) sweep(l *lock) {
	if l.holds.n == 0 && l.waiters.n == 0 && l.delay == nil {
		c.willRemoveLock(l)
		t := &c.locks
		delete(t.byName, l.name)
		if l.hasSemaphore {
			delete(t.semaphores, l)
		}
		t.names.willRemove(l)
		t.order.remove(l)
		t.assertIndexed()
		t.spareLocks.put(l)
	}
}

// assertIndexed finds a name that has two records, or a record that cannot be found.
func (t *lockTable) assertIndexed() {
	if len(t.byName) != t.order.n {
		panic(broken("%d locks, %d by name", t.order.n, len(t.byName)))
	}
}

// newOptions keeps a copy of the value.
func (t *lockTable) newOptions(from acquireOptions) *acquireOptions {
	if from.holdLimit == 0 && from.lockDelay == 0 && len(from.value) == 0 && from.permits|from.weight == 0 && !from.valueChanged {
		return nil
	}
	x := t.spareOptions.get()
	*x = from
	x.value = bytes.Clone(from.value)
	return x
}

// optionsOf are those that an acquire asks for. They share its value.
func optionsOf(op *dlmv1.Acquire) acquireOptions {
	t := acquireOptions{holdLimit: op.HoldLimitNanos, lockDelay: op.LockDelayNanos, value: op.Value, permits: op.Permits, weight: op.Weight}
	if op.Mode == dlmv1.Mode_MODE_EXCLUSIVE { // which has no permits
		t.weight = op.Replaces
	}
	if t.permits != 0 && t.weight == 0 {
		t.weight = 1
	}
	return t
}

// replaces is the token of the shared hold that a waiter is to replace; 0 = none.
func (t *acquireOptions) replaces() uint64 {
	if t == nil || t.permits != 0 {
		return 0
	}
	return t.weight
}

// same says whether a hold of these terms may be what an acquire of those has got.
func (t *acquireOptions) same(o *acquireOptions) bool {
	return t.holdLimit == o.holdLimit && t.lockDelay == o.lockDelay && t.permits == o.permits && t.weight == o.weight && (t.valueChanged || bytes.Equal(t.value, o.value))
}

func (t *lockTable) freeOptions(x *acquireOptions) {
	if x != nil {
		t.spareOptions.put(x)
	}
}

// setExpiry makes time end the hold at the stamp. To change the kind, call endNever first.
func (c *Core) setExpiry(h *hold, kind deadlineKind, stamp uint64) {
	if h.expiry == nil {
		h.expiry = c.locks.spareEndings.get()
		h.expiry.timer = deadline{kind: kind, id: h.token, owner: h}
	}
	c.deadlines.set(&h.expiry.timer, stamp)
}

// clearExpiry makes the hold last until somebody ends it.
func (c *Core) clearExpiry(h *hold) {
	if h.expiry != nil {
		c.deadlines.remove(&h.expiry.timer)
		c.locks.spareEndings.put(h.expiry)
		h.expiry = nil
	}
}

// startLockDelay lets nobody have the lock before the stamp, for the loss of the hold under that token.
func (c *Core) startLockDelay(l *lock, token, until uint64) {
	if l.delay == nil {
		l.delay = &lockDelay{}
	}
	c.deadlines.remove(&l.delay.deadline)
	l.delay.deadline = deadline{kind: dueDelay, id: token, owner: l}
	c.deadlines.set(&l.delay.deadline, until)
}

// setWaitTimeout makes the acquire leave its queue at the stamp.
func (c *Core) setWaitTimeout(w *waiter, stamp uint64) {
	w.timer = c.locks.spareTimers.get()
	*w.timer = deadline{kind: dueWait, id: w.id, owner: w}
	c.deadlines.set(w.timer, stamp)
}

package core

import (
	"bytes"

	dlmv1 "dlm/api/dlm/v1"
)

// lock is a name that is held, waited for, or in lock-delay. A free lock has no record.
type lock struct {
	name    string
	holds   list[hold, holdInLock]     // in order of token. G1: one exclusive hold, or shared ones only
	waiters list[waiter, waiterInLock] // in order of id. L3: the first cannot be granted now
	delay   *lockDelay                 // nobody is granted the lock before it; nil = no delay runs
	link    node[lock]
	mark    uint32 // see Image
	settled bool   // see lockNames
	counted bool   // see permits
	leaving bool   // see leaveQueues
}

// delayed is the end of the lock-delay that runs; 0 = none does.
func (l *lock) delayed() uint64 {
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
	terms    *terms  // nil = none
	end      *ending // nil = time alone does not end it
	mode     dlmv1.Mode
	revoked  bool // the token is invalid, the lock is blocked until deadline

	inLock, inSession node[hold]
}

// terms are what an acquire asks for besides the lock. Most ask for nothing; then there is no record, which counts as
// zeros.
type terms struct {
	limit uint64 // hold limit; 0 = none
	delay uint64 // lock-delay after an involuntary loss
	value []byte

	permits uint64 // that the lock has; 0 = any number may share it
	weight  uint64 // how many of them it takes; without permits, of a waiter: see replaces

	suspended share // of an exclusive hold: what it had of a semaphore before its upgrade

	revalued bool // the value is no longer that of the acquire
}

// share is a hold's part of a semaphore. The zero value means none.
type share struct{ permits, weight uint64 }

var noTerms terms

func (t *terms) get() *terms {
	if t == nil {
		return &noTerms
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
	if h.end == nil {
		return 0
	}
	return h.end.timer.at
}

func (h *hold) why() string {
	if h.end == nil {
		return ""
	}
	return h.end.why
}

// waiter is an acquire that waits. Its sequence has a slot of kind slotWaiting in its session's window.
type waiter struct {
	id       uint64
	lock     *lock
	session  *session
	sequence uint64
	since    uint64
	terms    *terms    // nil = none
	timer    *deadline // of the wait timeout; nil = none
	mode     dlmv1.Mode
	bound    bool // its acquire waits for other locks too: see acquireAll
	withCall bool // Acquire.cancel_with_call, from Version4 on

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
	names  lockNames

	permits  map[*lock]*permits // of those that are counted
	upgrades map[*lock]*waiter  // who shares a lock and waits to have it alone
	delays   map[string]int     // lock-delays by lockDelay.who
	refusing bool               // who has lost the right to wait is being refused: see entitled
	joined   []*lock            // that were granted with others, and whose queues may move: see serveJoined

	spareLocks   pool[lock]
	spareHolds   pool[hold]
	spareWaiters pool[waiter]
	spareTerms   pool[terms]
	spareEndings pool[ending]
	spareTimers  pool[deadline]
}

func newLockTable() lockTable {
	return lockTable{byName: map[string]*lock{}, permits: map[*lock]*permits{}, upgrades: map[*lock]*waiter{}, delays: map[string]int{}}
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
		c.removesLock(l)
		t := &c.locks
		delete(t.byName, l.name)
		if l.counted {
			delete(t.permits, l)
		}
		t.names.leaves(l)
		t.order.remove(l)
		t.counted()
		t.spareLocks.put(l)
	}
}

// counted finds a name that has two records, or a record that cannot be found.
func (t *lockTable) counted() {
	if len(t.byName) != t.order.n {
		panic(broken("%d locks, %d by name", t.order.n, len(t.byName)))
	}
}

// newTerms keeps a copy of the value.
func (t *lockTable) newTerms(from terms) *terms {
	if from.limit == 0 && from.delay == 0 && len(from.value) == 0 && from.permits|from.weight == 0 && !from.revalued {
		return nil
	}
	x := t.spareTerms.get()
	*x = from
	x.value = bytes.Clone(from.value)
	return x
}

// termsOf are those that an acquire asks for. They share its value.
func termsOf(op *dlmv1.Acquire) terms {
	t := terms{limit: op.HoldLimitNanos, delay: op.LockDelayNanos, value: op.Value, permits: op.Permits, weight: op.Weight}
	if op.Mode == dlmv1.Mode_MODE_EXCLUSIVE { // which has no permits
		t.weight = op.Replaces
	}
	if t.permits != 0 && t.weight == 0 {
		t.weight = 1
	}
	return t
}

// replaces is the token of the shared hold that a waiter is to replace; 0 = none.
func (t *terms) replaces() uint64 {
	if t == nil || t.permits != 0 {
		return 0
	}
	return t.weight
}

// same says whether a hold of these terms may be what an acquire of those has got.
func (t *terms) same(o *terms) bool {
	return t.limit == o.limit && t.delay == o.delay && t.permits == o.permits && t.weight == o.weight && (t.revalued || bytes.Equal(t.value, o.value))
}

func (t *lockTable) dropTerms(x *terms) {
	if x != nil {
		t.spareTerms.put(x)
	}
}

// endAt makes time end the hold at the stamp. To change the kind, call endNever first.
func (c *Core) endAt(h *hold, kind deadlineKind, stamp uint64) {
	if h.end == nil {
		h.end = c.locks.spareEndings.get()
		h.end.timer = deadline{kind: kind, id: h.token, owner: h}
	}
	c.deadlines.set(&h.end.timer, stamp)
}

// endNever makes the hold last until somebody ends it.
func (c *Core) endNever(h *hold) {
	if h.end != nil {
		c.deadlines.remove(&h.end.timer)
		c.locks.spareEndings.put(h.end)
		h.end = nil
	}
}

// delay lets nobody have the lock before the stamp, for the loss of the hold under that token.
func (c *Core) delay(l *lock, token, until uint64) {
	if l.delay == nil {
		l.delay = &lockDelay{}
	}
	c.deadlines.remove(&l.delay.deadline)
	l.delay.deadline = deadline{kind: dueDelay, id: token, owner: l}
	c.deadlines.set(&l.delay.deadline, until)
}

// timeOut makes the acquire leave its queue at the stamp.
func (c *Core) timeOut(w *waiter, stamp uint64) {
	w.timer = c.locks.spareTimers.get()
	*w.timer = deadline{kind: dueWait, id: w.id, owner: w}
	c.deadlines.set(w.timer, stamp)
}

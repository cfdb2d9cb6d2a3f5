package deadlock

import (
	"cmp"
	"slices"
)

// graph.go defines the terms: a wait is stuck if it can never be granted, and it pins a hold if that
// hold is not released until the wait ends. A wait competes for a lock if it asks for another hold of
// it, and is not an upgrade.

// waitList has the waits that may belong to some holders, such as those of one process. It ends the
// pins of their holds as the search finds that the waits are not stuck. It passes each wait and each
// pin only once, which keeps the search linear.
//
// Only a wait that began during a hold can pin it. The thread of an earlier wait was already blocked
// at the grant, so it is not the holder.
type waitList struct {
	waits []*wait // oldest first
	// lastCompeting has the start of the latest wait that competes for each lock.
	lastCompeting map[string]uint64

	// latest is the index of the latest stuck wait. other is the index of the latest stuck wait that
	// does not compete for the lock of waits[latest]. They are -1 if there is none, and only decrease.
	latest, other int

	// The pins that depend on these waits, sorted by the time of the hold's grant. ofAll has those of
	// pinWhileAll, and ofAny those of pinWhileAny.
	ofAll       []*pin
	ofAny       []*pin
	ofAnyByLock map[string][]*pin // those with pin.exceptOwnLock
}

// pin is one reason why a hold is not released.
type pin struct {
	hold          *pinnedHold
	list          *waitList
	exceptOwnLock bool // waits that compete for the hold's own lock do not count
	ended         bool
}

func (p *pin) granted() uint64 { return p.hold.Granted }

func (p *pin) end() {
	if !p.ended {
		p.ended = true
		p.hold.unpin()
	}
}

// wait returns a stuck wait that justifies a pin which has not ended.
func (p *pin) wait() *wait {
	l := p.list
	if p.exceptOwnLock && l.waits[l.latest].competesFor(p.hold.queue.Name) {
		return l.waits[l.other]
	}
	return l.waits[l.latest]
}

func (l *waitList) add(w *wait) {
	l.waits = append(l.waits, w)
	w.acquire.lists = append(w.acquire.lists, l)
	if w.Replaces != 0 {
		return
	}
	if l.lastCompeting == nil {
		l.lastCompeting = map[string]uint64{}
	}
	l.lastCompeting[w.lock] = max(l.lastCompeting[w.lock], w.Since)
}

func (l *waitList) sortWaits() {
	slices.SortStableFunc(l.waits, func(a, b *wait) int { return cmp.Compare(a.Since, b.Since) })
	l.latest, l.other = len(l.waits)-1, len(l.waits)-1
}

// beganDuring reports whether a wait has begun during a hold. The list may be nil.
func (l *waitList) beganDuring(h *pinnedHold) bool {
	return l != nil && l.waits[len(l.waits)-1].Since >= h.Granted
}

// competesFor reports whether a wait that began at since or later competes for a lock.
func (l *waitList) competesFor(lock string, since uint64) bool {
	if l == nil {
		return false
	}
	last, competes := l.lastCompeting[lock]
	return competes && last >= since
}

// pinWhileAll pins a hold while all waits that began during it are stuck, unless one competes for its lock.
func (l *waitList) pinWhileAll(h *pinnedHold) {
	if l.beganDuring(h) && !l.competesFor(h.queue.Name, h.Granted) {
		l.ofAll = append(l.ofAll, h.newPin(l))
	}
}

// pinWhileAny pins a hold while any wait that began during it is stuck.
func (l *waitList) pinWhileAny(h *pinnedHold, exceptOwnLock bool) {
	if !l.beganDuring(h) {
		return
	}
	p := h.newPin(l)
	p.exceptOwnLock = exceptOwnLock
	l.ofAny = append(l.ofAny, p)
	if !exceptOwnLock {
		return
	}
	if l.ofAnyByLock == nil {
		l.ofAnyByLock = map[string][]*pin{}
	}
	lock := h.queue.Name
	l.ofAnyByLock[lock] = append(l.ofAnyByLock[lock], p)
}

// begin is called when all pins have been made.
func (l *waitList) begin() {
	byGrant := func(a, b *pin) int { return cmp.Compare(a.granted(), b.granted()) }
	slices.SortStableFunc(l.ofAll, byGrant)
	slices.SortStableFunc(l.ofAny, byGrant)
	for _, pins := range l.ofAnyByLock {
		slices.SortStableFunc(pins, byGrant)
	}
	l.findLatest()
}

// freed is called when a wait that began at the given time is found not to be stuck. It ends the pins
// that depended on that wait.
func (l *waitList) freed(since uint64) {
	for len(l.ofAll) > 0 && l.ofAll[0].granted() <= since {
		l.ofAll[0].end()
		l.ofAll = l.ofAll[1:]
	}
	l.findLatest()
}

// findLatest moves l.latest and l.other back to stuck waits, and ends the pins of the holds that were
// granted after those waits began.
func (l *waitList) findLatest() {
	for l.latest >= 0 && !l.waits[l.latest].acquire.stuck {
		l.latest--
	}
	l.ofAny = l.endAfter(l.latest, l.ofAny)
	if l.latest < 0 || l.waits[l.latest].Replaces != 0 {
		return
	}
	lock := l.waits[l.latest].lock
	l.other = min(l.other, l.latest)
	for l.other >= 0 && (!l.waits[l.other].acquire.stuck || l.waits[l.other].competesFor(lock)) {
		l.other--
	}
	if pins := l.ofAnyByLock[lock]; pins != nil {
		l.ofAnyByLock[lock] = l.endAfter(l.other, pins)
	}
}

// endAfter ends the pins of the holds that were granted after a wait began, or all of them if its
// index is -1. It returns the others.
func (l *waitList) endAfter(index int, pins []*pin) []*pin {
	for len(pins) > 0 {
		last := pins[len(pins)-1]
		if index >= 0 && last.granted() <= l.waits[index].Since {
			break
		}
		last.end()
		pins = pins[:len(pins)-1]
	}
	return pins
}

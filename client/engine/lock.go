package engine

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// lock is a session's local state for one lock name. It exists from the first Lock call until the
// session has nothing left to acquire, hold or release under that name.
//
// A session may have several acquires of a lock, each with its own place in the server's queue, and
// then its own token and hold limit. Each occupies a slot until its release is answered. The calls
// that cannot be sent yet wait in a local queue.
type lock struct {
	name    string
	queue   []*call // Lock calls that wait for a slot, oldest first
	primary slot
	extras  *lockExtras // nil until needed, which keeps the usual lock small
	listed  bool        // it is in Engine.queues
}

// lockExtras is the state that only several acquires, mode changes and reordered answers need.
type lockExtras struct {
	// slots are those other than the primary one. Each is removed as soon as it is free.
	slots []*slot
	// earlyLosses are losses that were reported while an acquire was unanswered, and may concern
	// its grant.
	earlyLosses []*dlmv1.Loss
	// changes are the mode changes in progress, at most one for each hold.
	changes []*request
	// deferred waits for the outcome of those changes.
	deferred []deferred
}

// slot follows one acquire until its hold has ended on the server. It is in one of four states.
// A free slot has none of the three fields set, and otherwise the one field that is set names the
// state.
//
//	free --> acquiring --granted--> held --unlocked or lost--> releasing --answered--> free
//	          |     |                                              ^
//	 free <---+     +--- granted, but abandoned or already lost ---+
//	      refused
type slot struct {
	lock      *lock
	acquiring *request
	held      *hold
	releasing uint64 // the token; its release is unanswered, or awaits the application's Unlock
	shared    bool   // the mode, unless the slot is free
}

func (sl *slot) busy() bool { return sl.acquiring != nil || sl.held != nil || sl.releasing != 0 }

// lockOf returns the session's state for a lock name, and creates it if necessary.
func (s *session) lockOf(name string) *lock {
	l := s.locks[name]
	if l == nil {
		l = &lock{name: name}
		l.primary.lock = l
		s.locks[name] = l
	}
	return l
}

// deleteIfUnused deletes a lock that the session no longer needs.
func (s *session) deleteIfUnused(l *lock) {
	// A late answer may refer to a lock that was deleted, and whose name is in use again.
	if len(l.queue) == 0 && l.idle() && s.locks[l.name] == l {
		delete(s.locks, l.name)
	}
}

// settleSlot follows the end of a slot's acquire or release. Reentrant calls join a new hold, and a free
// slot is removed.
func (s *session) settleSlot(sl *slot) {
	switch {
	case sl.held != nil:
		s.reenterQueued(sl.lock)
	case !sl.busy():
		sl.lock.removeSlot(sl)
		s.deleteIfUnused(sl.lock)
	}
}

// settleSlots settles the slots of an acquire that has ended.
func (s *session) settleSlots(r *request) {
	for _, sl := range r.allSlots() {
		s.settleSlot(sl)
	}
}

func (l *lock) needExtras() *lockExtras {
	if l.extras == nil {
		l.extras = &lockExtras{}
	}
	return l.extras
}

func (l *lock) hasExtraSlots() bool { return l.extras != nil && len(l.extras.slots) > 0 }

// slots returns all slots in a new slice, so the caller may add and remove slots as it iterates.
func (l *lock) slots() []*slot {
	if !l.hasExtraSlots() {
		return []*slot{&l.primary}
	}
	return append([]*slot{&l.primary}, l.extras.slots...)
}

// eachSlot iterates over the slots without allocating. The caller must not add or remove any.
func (l *lock) eachSlot(yield func(*slot) bool) {
	if !yield(&l.primary) || l.extras == nil {
		return
	}
	for _, sl := range l.extras.slots {
		if !yield(sl) {
			return
		}
	}
}

// freeSlot returns the primary slot if it is free, and otherwise adds a slot.
func (l *lock) freeSlot() *slot {
	if !l.primary.busy() {
		return &l.primary
	}
	sl := &slot{lock: l}
	extras := l.needExtras()
	extras.slots = append(extras.slots, sl)
	return sl
}

// removeSlot removes a free slot, unless it is the primary one.
func (l *lock) removeSlot(sl *slot) {
	if sl != &l.primary {
		l.extras.slots = slices.DeleteFunc(l.extras.slots, func(o *slot) bool { return o == sl })
	}
}

// slotReleasing returns the slot that is releasing a token, or the primary slot if none is.
func (l *lock) slotReleasing(token uint64) *slot {
	for _, sl := range l.slots() {
		if sl.releasing == token {
			return sl
		}
	}
	return &l.primary
}

// idle reports whether no acquire, hold, release or mode change is in progress.
func (l *lock) idle() bool { return !l.primary.busy() && !l.hasExtraSlots() && !l.changing() }

// acquiring reports whether an acquire is unanswered.
func (l *lock) acquiring() bool {
	return slices.ContainsFunc(l.slots(), func(sl *slot) bool { return sl.acquiring != nil })
}

// changing reports whether a mode change is in progress.
func (l *lock) changing() bool { return len(l.changes()) > 0 }

func (l *lock) changes() []*request {
	if l.extras == nil {
		return nil
	}
	return l.extras.changes
}

// maxEarlyLosses bounds the early losses that are kept for each slot. At most one of them concerns
// the slot's grant; the rest are old notices.
const maxEarlyLosses = 16

// addEarlyLoss records that a token is lost, in case its grant is still to arrive.
func (l *lock) addEarlyLoss(loss *dlmv1.Loss) {
	extras := l.needExtras()
	extras.earlyLosses = append(extras.earlyLosses, loss)
	if len(extras.earlyLosses) > maxEarlyLosses*(1+len(extras.slots)) {
		extras.earlyLosses = slices.Delete(extras.earlyLosses, 0, 1)
	}
}

// endAcquire frees a slot whose acquire has a result. It returns the early losses, against which
// the caller must check a grant.
func (sl *slot) endAcquire() []*dlmv1.Loss {
	sl.acquiring = nil
	l := sl.lock
	if l.extras == nil {
		return nil
	}
	losses := l.extras.earlyLosses
	if len(losses) > 0 && !l.acquiring() {
		l.extras.earlyLosses = nil
	}
	return losses
}

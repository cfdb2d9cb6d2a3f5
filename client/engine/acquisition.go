package engine

import (
	"iter"
	"slices"
)

// acquisition follows one acquire until its hold has ended on the server. It is in one of four
// states. While it is free, none of the three fields is set. Otherwise the one that is set names the
// state.
//
//	free --> acquiring --granted--> held --unlocked or lost--> releasing --answered--> free
//	          |     |                                              ^
//	 free <---+     +--- granted, but abandoned or already lost ---+
//	      refused
//
// Only the methods in this file write its fields, because they also keep its lock's index up to date.
type acquisition struct {
	lock      *lock
	acquiring *request
	held      *hold
	releasing uint64 // the token; its release is unanswered, or awaits the application's Unlock
	shared    bool   // the mode, unless the acquisition is free

	group    group // in its lock's index
	position int32 // within that group
}

func (acq *acquisition) busy() bool {
	return acq.acquiring != nil || acq.held != nil || acq.releasing != 0
}

// beginAcquire occupies a free acquisition.
func (acq *acquisition) beginAcquire(r *request, shared bool) {
	acq.acquiring, acq.shared = r, shared
	if acq.indexed() {
		acq.lock.extras.index.newest = acq
		acq.regroup()
	}
}

func (acq *acquisition) forgetAcquire() {
	acq.acquiring = nil
	acq.regroup()
}

func (acq *acquisition) setShared(shared bool) {
	acq.shared = shared
	acq.regroup()
}

func (acq *acquisition) setHeld(h *hold) {
	acq.held = h
	acq.regroup()
}

func (acq *acquisition) setReleasing(token uint64) {
	if acq.indexed() {
		acq.lock.extras.index.changeToken(acq, token)
	}
	acq.releasing = token
	acq.regroup()
}

// group classifies the acquisitions of a lock, so that a search can skip those that cannot match. A
// session may hold thousands of permits of one semaphore, and must not examine them all for each.
type group uint8

const (
	// notIndexed is for the primary acquisition, and for those that have been removed.
	notIndexed group = iota
	// exclusiveMode has all states. It stays small (see maxBehindOwn), so every search includes it.
	exclusiveMode
	sharedAcquiring
	sharedHeld
	sharedLost        // the application has yet to confirm the loss
	sharedLostGuarded // likewise, but it has called Engine.GuardSlots
	sharedReleasing   // or free, until it is removed
	groups
)

// acquisitionIndex has the acquisitions of a lock other than the primary one.
type acquisitionIndex struct {
	s       *session
	count   int
	groups  [groups][]*acquisition    // each in no particular order
	byToken map[uint64][]*acquisition // by acquisition.releasing, unless that is 0
	newest  *acquisition              // the one whose acquire began last, or nil

	examined int // total results of lock.acquisitions; tests bound it
}

func (acq *acquisition) indexed() bool { return acq.group != notIndexed }

// regroup moves an acquisition to the group for its state.
func (acq *acquisition) regroup() {
	if acq.indexed() {
		x := &acq.lock.extras.index
		x.move(acq, x.groupFor(acq))
	}
}

func (x *acquisitionIndex) groupFor(acq *acquisition) group {
	switch {
	case !acq.shared:
		return exclusiveMode
	case acq.acquiring != nil:
		return sharedAcquiring
	case acq.held != nil:
		return sharedHeld
	case x.s.hasGuardedSlots(acq.releasing):
		return sharedLostGuarded
	case x.s.unconfirmed[acq.releasing]:
		return sharedLost
	}
	return sharedReleasing
}

// move takes an acquisition out of its group, and puts it into another. Either may be notIndexed.
func (x *acquisitionIndex) move(acq *acquisition, to group) {
	if acq.indexed() {
		list := x.groups[acq.group]
		end := len(list) - 1
		last := list[end]
		list[acq.position], last.position = last, acq.position
		list[end] = nil
		x.groups[acq.group] = list[:end]
		x.count--
	}
	acq.group = to
	if acq.indexed() {
		acq.position = int32(len(x.groups[to]))
		x.groups[to] = append(x.groups[to], acq)
		x.count++
	}
}

// changeToken must be called before acq.releasing changes.
func (x *acquisitionIndex) changeToken(acq *acquisition, token uint64) {
	if old := acq.releasing; old != 0 {
		x.byToken[old] = slices.DeleteFunc(x.byToken[old], func(o *acquisition) bool { return o == acq })
		if len(x.byToken[old]) == 0 {
			delete(x.byToken, old)
		}
	}
	if token == 0 {
		return
	}
	if x.byToken == nil {
		x.byToken = map[uint64][]*acquisition{}
	}
	x.byToken[token] = append(x.byToken[token], acq)
}

// freeAcquisition returns the primary acquisition of a lock if it is free, and otherwise adds one.
func (s *session) freeAcquisition(l *lock) *acquisition {
	if !l.primary.busy() {
		return &l.primary
	}
	acq, x := &acquisition{lock: l}, &l.needExtras().index
	x.s = s
	x.move(acq, x.groupFor(acq))
	return acq
}

// removeAcquisition removes a free acquisition, unless it is the primary one.
func (l *lock) removeAcquisition(acq *acquisition) {
	if acq.indexed() {
		l.extras.index.move(acq, notIndexed)
	}
}

func (l *lock) hasExtraAcquisitions() bool { return l.extras != nil && l.extras.index.count > 0 }

// acquisitions yields the primary acquisition, the exclusive ones, and then those of the given groups.
// The caller must test each for what it seeks, and must not change any.
func (l *lock) acquisitions(shared ...group) iter.Seq[*acquisition] {
	return func(yield func(*acquisition) bool) {
		if yield(&l.primary) && l.hasExtraAcquisitions() {
			l.extras.index.each(shared, yield)
		}
	}
}

func (x *acquisitionIndex) each(shared []group, yield func(*acquisition) bool) {
	if !x.eachOf(exclusiveMode, yield) {
		return
	}
	for _, g := range shared {
		if !x.eachOf(g, yield) {
			return
		}
	}
}

func (x *acquisitionIndex) eachOf(g group, yield func(*acquisition) bool) (more bool) {
	for _, acq := range x.groups[g] {
		x.examined++
		if !yield(acq) {
			return false
		}
	}
	return true
}

// extrasReleasing returns a new slice of the acquisitions that are releasing a token, other than the
// primary one.
func (l *lock) extrasReleasing(token uint64) []*acquisition {
	if l.extras == nil {
		return nil
	}
	return slices.Clone(l.extras.index.byToken[token])
}

// setUnconfirmed records whether the application has yet to confirm the loss of one of a lock's tokens.
func (s *session) setUnconfirmed(l *lock, token uint64, unconfirmed bool) {
	if unconfirmed {
		s.unconfirmed[token] = true
	} else {
		delete(s.unconfirmed, token)
	}
	for _, acq := range l.extrasReleasing(token) {
		acq.regroup()
	}
}

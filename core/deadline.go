package core

import "dlm/core/internal/invariant"

// deadlineKind orders the timers that are due at the same time. The order affects which waiter is
// granted a lock, so it must never change.
type deadlineKind uint8

const (
	dueSession deadlineKind = iota + 1 // a lease; the id is the session's
	dueHold                            // a hold limit; the id is the token
	dueWait                            // a wait timeout; the id is the waiter's
	dueDelay                           // a lock-delay; the id is the token of the lost hold
	dueBlock                           // a revoked hold stops blocking its lock; the id is the token
)

// timerOwner is the session, hold, waiter or lock to which a timer belongs.
type timerOwner interface {
	// due is called when the deadline has passed, after the timer has been removed from the heap.
	due(c *Core)
}

// deadline is a timer in cluster time.
//
// Nearly every request postpones its session's timer. To keep that cheap, postponing changes only the
// field at. The heap corrects the field key, and the timer's position, when the timer reaches the top.
type deadline struct {
	at    uint64 // when it is due
	key   uint64 // the time by which the heap sorts it; never after at
	id    uint64 // breaks ties within a kind
	owner timerOwner
	place int32 // its heap index plus 1, or 0 if it is not in the heap
	kind  deadlineKind
}

// stamp returns the time at which the timer is due, or 0 if d is nil.
func (d *deadline) stamp() uint64 {
	if d == nil {
		return 0
	}
	return d.at
}

// deadlines is a min-heap of timers, ordered by (key, kind, id).
type deadlines struct {
	heap []*deadline
}

// set schedules or reschedules a timer.
func (h *deadlines) set(d *deadline, at uint64) {
	d.at = at
	switch {
	case d.place == 0:
		d.key = at
		h.heap = append(h.heap, d)
		d.place = int32(len(h.heap))
		h.up(d)
	case at < d.key:
		d.key = at
		h.up(d)
	}
}

// remove cancels a timer, if it is scheduled.
func (h *deadlines) remove(d *deadline) {
	if d.place == 0 {
		return
	}
	if h.heap[d.place-1] != d {
		panic(invariant.Broken("timer %d of kind %d is not at its place %d in the heap", d.id, d.kind, d.place))
	}
	end := len(h.heap) - 1
	last := h.heap[end]
	h.heap[end] = nil
	h.heap = h.heap[:end]
	if last != d {
		last.place = d.place
		h.heap[last.place-1] = last
		h.up(last)
		h.down(last)
	}
	d.place = 0
}

// firstDue returns the next timer to fire, or nil if none is due. No timer is due before its key, so
// most calls look only at the top of the heap.
func (h *deadlines) firstDue(now uint64) *deadline {
	if len(h.heap) == 0 || h.heap[0].key > now {
		return nil
	}
	if d := h.first(); d.at <= now {
		return d
	}
	return nil
}

// first returns the earliest timer, or nil. It moves postponed timers down as they reach the top.
func (h *deadlines) first() *deadline {
	for len(h.heap) > 0 {
		d := h.heap[0]
		if d.key == d.at {
			return d
		}
		d.key = d.at
		h.down(d)
	}
	return nil
}

func (d *deadline) before(o *deadline) bool {
	if d.key != o.key {
		return d.key < o.key
	}
	if d.kind != o.kind {
		return d.kind < o.kind
	}
	return d.id < o.id
}

func (h *deadlines) up(d *deadline) {
	i := int(d.place) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if !d.before(h.heap[parent]) {
			break
		}
		h.heap[i] = h.heap[parent]
		h.heap[i].place = int32(i + 1)
		i = parent
	}
	h.heap[i] = d
	d.place = int32(i + 1)
}

func (h *deadlines) down(d *deadline) {
	i := int(d.place) - 1
	for {
		child := 2*i + 1
		if child >= len(h.heap) {
			break
		}
		if r := child + 1; r < len(h.heap) && h.heap[r].before(h.heap[child]) {
			child = r
		}
		if !h.heap[child].before(d) {
			break
		}
		h.heap[i] = h.heap[child]
		h.heap[i].place = int32(i + 1)
		i = child
	}
	h.heap[i] = d
	d.place = int32(i + 1)
}

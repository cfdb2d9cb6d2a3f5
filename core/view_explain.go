package core

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/inventory"
)

// An acquire is granted when, at each of its locks, it is next and the lock is available to it. An
// explanation has an obstacle for each lock at which that is not so. Only the next waiter can hold up a
// queue, so an obstacle describes two waiters at most, however long the queue is.
//
// Nothing in an explanation depends on a lock that the caller may not read, not even the point at which
// the explanation is truncated.

const (
	maxExplainedWaiters = 100 // of a GetLock
	maxObstacles        = 8   // of an explanation
	maxNamedHolders     = 3   // of an obstacle

	// All explanations of one read share these.
	maxExplainSteps = 200_000
	maxExplainBytes = 512 << 10
)

// explainer explains the waits of one read. It changes nothing but Core.scanned.
type explainer struct {
	c        *Core
	readable func(lock string) bool
	steps    int // what is left of maxExplainSteps
	bytes    int // what is left of maxExplainBytes
}

func (c *Core) newExplainer(readable func(lock string) bool) *explainer {
	return &explainer{c: c, readable: readable, steps: maxExplainSteps, bytes: maxExplainBytes}
}

func (e *explainer) spend(steps int) {
	e.steps -= steps
	e.c.scanned += uint64(steps)
}

func (e *explainer) exhausted() bool { return e.steps < 0 || e.bytes < 0 }

// explain says why a waiter of a readable lock has not been granted.
func (e *explainer) explain(w *waiter) *dlmv1.WaitExplanation {
	if e.exhausted() {
		return &dlmv1.WaitExplanation{Place: w.id, Truncated: true}
	}
	parts, hidden := e.readableParts(w)
	why := &dlmv1.WaitExplanation{Place: w.id, Hidden: hidden}
	for _, part := range parts {
		o := e.obstacle(part)
		e.bytes -= o.SizeVT()
		tooMany := o != nil && len(why.Obstacles) == maxObstacles
		if tooMany || e.exhausted() {
			why.Truncated = true
			break
		}
		if o != nil {
			why.Obstacles = append(why.Obstacles, o)
		}
	}
	return why
}

// readableParts returns w, and then the waiters that its acquire has at other locks that the caller may
// read. hidden reports whether it also waits for a lock that the caller may not read.
func (e *explainer) readableParts(w *waiter) (parts []*waiter, hidden bool) {
	parts = append(parts, w)
	for part := range e.c.parts(w) {
		e.spend(1)
		switch {
		case part == w:
		case e.readable(part.lock.name):
			parts = append(parts, part)
		default:
			hidden = true
		}
	}
	return parts, hidden
}

// obstacle returns what keeps a waiter from its own lock, or nil.
func (e *explainer) obstacle(w *waiter) *dlmv1.Obstacle {
	if n := e.c.namedOf(w.lock.name); n != nil {
		return e.namedObstacle(n, w)
	}
	l, own := w.lock, e.shortfallOf(w)
	o := &dlmv1.Obstacle{Lock: l.name, DelayedUntil: l.delayedUntil(), MissingSlots: own.missingSlots}
	if own.missingSlots > 0 {
		o.DisabledReasons, o.MoreReasons = e.c.pools.find(l.name).reasonsBelow(w.options.permits)
	}
	available := own == (shortfall{}) && l.delay == nil
	var ahead shortfall
	if next := e.c.nextWaiter(l); next != w {
		ahead = e.shortfallOf(next)
		o.Behind = e.c.waiterInfo(next)
		o.OnlyBehind = available
		o.MissingSlotsAhead = ahead.missingSlots
		e.steps -= int(o.Behind.Together) // waiterInfo has visited each part of that acquire
	} else if available {
		return nil
	}
	e.nameHolders(o, l, own, ahead)
	return o
}

// shortfall is what a waiter would lack if it were next. The zero value is nothing.
type shortfall struct {
	allHolds     bool   // every hold is in the way,
	except       uint64 // but for the one with this token, which the waiter upgrades
	slotsBelow   uint64 // the holds of a pool's slots in service below this number are in the way
	missingSlots uint64 // how many more slots would have to be in service

	named *inventory.Set // the holds of these slots of a named pool are in the way
}

func (e *explainer) shortfallOf(w *waiter) (s shortfall) {
	c, l := e.c, w.lock
	if w.replaces() != 0 {
		if c.locks.holdCount(l) > 1 {
			return shortfall{allHolds: true, except: w.replaces()}
		}
		return s
	}
	p := c.pools.find(l.name)
	if p == nil || !w.options.isSemaphore() {
		return shortfall{allHolds: !c.compatible(l, w.mode, w.options)}
	}
	weight, below := w.options.weight, w.options.permits
	s.missingSlots = p.missingSlots(w)
	// Charge the cost of the call of c.compatible below.
	e.spend(min(int(p.size), len(c.takenSlots(l))+len(p.disabled)+int(min(weight, p.size))))
	switch h := c.locks.anyHold(l); {
	case h != nil && h.mode == dlmv1.Mode_MODE_EXCLUSIVE:
		s.allHolds = true
	case s.missingSlots > 0: // no release would help
	case !c.compatible(l, w.mode, w.options):
		s.slotsBelow = below
	}
	return s
}

// includes reports whether a hold is in the way. p is the lock's pool, if it is one.
func (s shortfall) includes(h *hold, p *pool) bool {
	if s.allHolds {
		return h.token != s.except
	}
	if s.named != nil {
		return s.named.Overlaps(h.occupies())
	}
	for _, r := range h.slots() {
		if r.First >= s.slotsBelow {
			break
		}
		if p.inService(min(r.First+r.Count, s.slotsBelow)) > p.inService(r.First) {
			return true
		}
	}
	return false
}

func (s shortfall) bySlots() bool { return s.slotsBelow > 0 || s.named != nil }

// holdCount returns how many of a lock's holds are in the way, if allHolds is set, and otherwise 0.
func (s shortfall) holdCount(all int) int {
	switch {
	case !s.allHolds:
		return 0
	case s.except != 0:
		return all - 1
	}
	return all
}

// nameHolders lists the oldest holds that are in the way of the explained waiter (own) or of the waiter
// ahead of it (ahead), and counts the others. Only in a pool does it have to look at them all.
func (e *explainer) nameHolders(o *dlmv1.Obstacle, l *lock, own, ahead shortfall) {
	all, p := e.c.locks.holdCount(l), e.c.pools.find(l.name)
	count := max(own.holdCount(all), ahead.holdCount(all))
	bySlots := own.bySlots() || ahead.bySlots()
	for h := range e.c.locks.allHolds(l) {
		if !bySlots && len(o.Holders) == min(count, maxNamedHolders) {
			o.UnlistedHolders = uint64(count - len(o.Holders))
			return
		}
		e.spend(max(1, len(h.slots())))
		switch {
		case e.exhausted():
			return
		case !own.includes(h, p) && !ahead.includes(h, p):
		case len(o.Holders) == maxNamedHolders:
			o.UnlistedHolders++
		default:
			o.Holders = append(o.Holders, briefHolderInfo(h))
		}
	}
}

// explainListed adds to the answer of a GetLock an explanation for each listed waiter that the read
// asks about.
func (e *explainer) explainListed(info *dlmv1.LockInfo, op *dlmv1.GetLock) {
	if len(info.Waiters) == 0 {
		return
	}
	w := e.c.waiterAfter(e.c.locks.byName[info.Lock], op.AfterWaiter)
	for _, listed := range info.Waiters {
		asked := op.ExplainSession == 0 || op.ExplainSession == listed.Session
		if asked && (len(info.Explanations) < maxExplainedWaiters || listed.Replaces != 0) {
			info.Explanations = append(info.Explanations, e.explain(w))
		}
		w = w.inLock.Next
	}
}

// explainNext explains the next waiter in a lock's description, and returns the bytes that this adds.
func (e *explainer) explainNext(info *dlmv1.LockInfo, l *lock) int {
	next := e.c.nextWaiter(l)
	if next == nil {
		return 0
	}
	why := e.explain(next)
	info.Explanations = append(info.Explanations, why)
	return why.SizeVT()
}

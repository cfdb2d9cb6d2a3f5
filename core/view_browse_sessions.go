package core

import (
	"cmp"
	"iter"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
)

// A caller that may read only some locks knows a session only as a holder or waiter of those. So its
// views of sessions start from its locks, and never walk the lists of a session.

// lockUse is either a hold or a wait.
type lockUse struct {
	session *session
	hold    *hold
	waiter  *waiter
}

func (u lockUse) kept() bool { return u.hold != nil && u.hold.kept() }

// countIn adds the use to a session's entry.
func (u lockUse) countIn(info *dlmv1.SessionInfo) {
	if u.hold != nil {
		info.Holds++
	} else {
		info.Waits++
	}
}

// sessionName returns a session's ID, label and client name, which the description of a lock reveals
// too.
func sessionName(s *session) *dlmv1.SessionInfo {
	return &dlmv1.SessionInfo{Session: s.id, Label: s.label, Who: permission.ClientName(s.who)}
}

// readableUses iterates over the waits and then the holds of the readable locks, until browser.budget
// is used up.
func (b *browser) readableUses(yield func(lockUse) bool) {
	t := &b.c.locks
	for l := range t.contended.In(b.readable) {
		for w := range l.waiters.All() {
			if !b.examine() || !yield(lockUse{session: w.session, waiter: w}) {
				return
			}
		}
	}
	for l := range t.names.in(b.readable, &b.c.scanned) {
		if t.holdCount(l) == 0 && !b.examine() {
			return
		}
		for h := range t.allHolds(l) {
			if !b.examine() || !yield(lockUse{session: h.session, hold: h}) {
				return
			}
		}
	}
}

// usesOf iterates over all waits and then all holds of a session, which may have ended.
func (c *Core) usesOf(id uint64) iter.Seq[lockUse] {
	return func(yield func(lockUse) bool) {
		if s := c.sessions.byID[id]; s != nil {
			for w := range s.waits.All() {
				if !yield(lockUse{session: s, waiter: w}) {
					return
				}
			}
			for h := range s.holds.All() {
				if !yield(lockUse{session: s, hold: h}) {
					return
				}
			}
		}
		for h := range c.locks.kept.bySession.From(sessionAndToken{session: id}) {
			if h.session.id != id || !yield(lockUse{session: h.session, hold: h}) {
				return
			}
		}
	}
}

func (b *browser) sessions(op *dlmv1.ListSessions) reject.Rejection {
	if b.readable.HasAll() {
		return b.c.listSessions(b.answer, op)
	}
	n, f := pageLimit(op.GetLimit())
	if f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	a, bytes := b.answer, 0
	for _, info := range b.firstSessions(op.GetAfter(), n+1) {
		if len(a.Sessions) == n || bytes > pageBytes {
			a.More = true
			break
		}
		a.Sessions = append(a.Sessions, info)
		bytes += info.SizeVT()
	}
	return f
}

// firstSessions returns the n users of readable locks that have the lowest IDs above `after`.
func (b *browser) firstSessions(after uint64, n int) (first []*dlmv1.SessionInfo) {
	byID := func(s *dlmv1.SessionInfo, id uint64) int { return cmp.Compare(s.Session, id) }
	for u := range b.readableUses {
		if u.kept() || u.session.id <= after {
			continue
		}
		at, found := slices.BinarySearchFunc(first, u.session.id, byID)
		if at == n {
			continue
		}
		if !found {
			first = slices.Insert(first[:min(len(first), n-1)], at, sessionName(u.session))
		}
		u.countIn(first[at])
	}
	return first
}

func (b *browser) session(id uint64) {
	a := b.answer
	if b.readable.HasAll() {
		if s := b.c.sessions.byID[id]; s != nil {
			a.Sessions = append(a.Sessions, sessionInfo(s))
		}
		b.addUses(b.c.usesOf(id))
		return
	}
	var uses []lockUse
	for u := range b.readableUses {
		if u.session.id != id {
			continue
		}
		if len(uses) <= maxPageItems {
			uses = append(uses, u)
		}
		if u.kept() {
			continue
		}
		if a.Sessions == nil {
			a.Sessions = append(a.Sessions, sessionName(u.session))
		}
		u.countIn(a.Sessions[0])
	}
	b.addUses(slices.Values(uses))
}

// addUses puts a page of a session's holds and waits into the answer.
func (b *browser) addUses(uses iter.Seq[lockUse]) {
	out, bytes := b.answer.Browse, 0
	for u := range uses {
		if len(out.SessionLocks) == maxPageItems || bytes > pageBytes {
			b.answer.More = true
			return
		}
		item := &dlmv1.SessionLock{}
		if u.hold != nil {
			item.Lock, _ = b.describe(u.hold.lock)
			item.Holder = holderInfo(u.hold)
		} else {
			item.Lock, _ = b.describe(u.waiter.lock)
			item.Waiter, item.Position = b.c.waiterInfo(u.waiter), b.position(u.waiter)
			if b.explainer != nil {
				item.Explanation = b.explainer.explain(u.waiter)
			}
		}
		out.SessionLocks = append(out.SessionLocks, item)
		bytes += item.SizeVT()
	}
}

// position returns a waiter's place in its queue, from 1, or 0 if browser.budget is used up before the
// waiter is reached.
func (b *browser) position(of *waiter) (n uint64) {
	for w := range b.c.servingOrder(of.lock) {
		if !b.examine() {
			break
		}
		if n++; w == of {
			return n
		}
	}
	return 0
}

package check

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// What the log's checker knows of acquires of several locks, and of those that replace a hold.

// LocksOf returns the names of all locks that an acquire asks for.
func LocksOf(a *dlmv1.Acquire) []string { return append([]string{a.GetLock()}, a.GetAlso()...) }

// GrantsOf returns the holds that the response to an acquire grants.
func GrantsOf(op *dlmv1.Acquire, a *dlmv1.Answer) []*dlmv1.Hold {
	if len(a.GetHolds()) > 0 {
		return a.GetHolds()
	}
	return []*dlmv1.Hold{{Lock: op.GetLock(), Mode: op.GetMode(), Token: a.GetToken(), HoldDeadline: a.GetHoldDeadline(), Slots: a.GetSlots()}}
}

// names says whether an answer tells of the hold.
func names(a *dlmv1.Answer, h *logHold) bool {
	return a.GetToken() == h.Token && a.GetHoldDeadline() == h.deadline || slices.ContainsFunc(a.GetHolds(), func(x *dlmv1.Hold) bool {
		return x.GetToken() == h.Token && x.GetHoldDeadline() == h.deadline
	})
}

// queuePosition is an acquire's place in one lock's queue. An acquire of several locks has several.
type queuePosition struct {
	k *logLock
	w *logWait
	i int
}

// places are all of the acquire that is answered, in the order in which it names the locks.
func (l *LogChecker) places(a *dlmv1.Answer) (all []queuePosition) {
	for _, k := range l.Locks {
		for i, w := range k.queue {
			if w.session == a.GetSession() && w.sequence == a.GetSequence() {
				all = append(all, queuePosition{k, w, i})
			}
		}
	}
	if holds := a.GetHolds(); len(holds) > 1 {
		at := func(p queuePosition) int {
			return slices.IndexFunc(holds, func(h *dlmv1.Hold) bool { return h.GetLock() == p.k.Name })
		}
		slices.SortFunc(all, func(a, b queuePosition) int { return at(a) - at(b) })
	}
	return all
}

// ahead are those who are served before: those who wait longer, and who has the lock and waits to have it alone.
func (p queuePosition) ahead() []*logWait {
	if p.w.replaces != 0 {
		return nil
	}
	ahead := slices.Clone(p.k.queue[:p.i])
	for _, w := range p.k.queue[p.i:] {
		if w.replaces != 0 {
			ahead = append(ahead, w)
		}
	}
	return ahead
}

// could says whether nothing but others who wait keeps this one from the lock.
func (k *logLock) could(now uint64, w *logWait) bool {
	if k.barred(now, w.shared) {
		return false
	}
	if w.replaces != 0 {
		return len(k.Holds) == 1 && k.Hold(w.replaces) != nil
	}
	return k.admits(w.holdMode)
}

// couldHave says whether an acquire that still waits after an entry could have all its locks.
func (l *LogChecker) couldHave(p queuePosition) bool {
	delayed := slices.ContainsFunc(l.places(&dlmv1.Answer{Session: p.w.session, Sequence: p.w.sequence}), func(o queuePosition) bool { return o.k.delayed > l.Now })
	return !delayed && len(p.ahead()) == 0 && l.nextButFor(p.k, p.w)
}

// nextButFor says the same if its place in the queue of this lock does not count.
func (l *LogChecker) nextButFor(k *logLock, w *logWait) bool {
	for _, p := range l.places(&dlmv1.Answer{Session: w.session, Sequence: w.sequence}) {
		if !p.k.could(l.Now, p.w) || p.k != k && len(p.ahead()) > 0 {
			return false
		}
	}
	return !slices.ContainsFunc(k.queue, func(o *logWait) bool { return o.replaces != 0 && o != w })
}

// inTheWay says whether the session's own hold or waiter keeps it from asking for the lock.
func (k *logLock) inTheWay(s *LogSession, op *dlmv1.Acquire) dlmv1.Reason {
	for _, h := range k.Holds {
		if h.Session == s.ID && !h.Revoked && !(op.GetSeveral() && h.shared) {
			return dlmv1.Reason_REASON_ALREADY_HELD
		}
	}
	if i := slices.IndexFunc(k.queue, func(w *logWait) bool { return w.session == s.ID }); i >= 0 && !(op.GetSeveral() && k.queue[i].shared) {
		return dlmv1.Reason_REASON_ALREADY_WAITING // what it has asked for first counts: it may want another hold alone since
	}
	return dlmv1.Reason_REASON_OK
}

// mayWaitBehindOwn says whether an acquire has behind_own, and leaves half of each limit to others.
func (l *LogChecker) mayWaitBehindOwn(s *LogSession, k *logLock, op *dlmv1.Acquire) bool {
	if !op.GetBehindOwn() || l.version < core.Version5 {
		return false
	}
	more := uint64(len(LocksOf(op)))
	for _, of := range []string{"locks", "waiters"} {
		if most := l.Rights.quota(s.who, of); most != 0 && 2*(l.clientHas(s.who, of)+more) > most {
			return false
		}
	}
	fitsSession := 2*(l.placesOf(s)+more) <= l.limits.GetHoldsPerSession()
	return fitsSession && 2*uint64(len(k.queue)+1) <= l.limits.GetWaitersPerLock()
}

// mayHaveAll says whether the caller has the right to the further locks of an acquire.
func (l *LogChecker) mayHaveAll(op *dlmv1.Acquire) bool {
	return !slices.ContainsFunc(op.GetAlso(), func(name string) bool {
		return !l.Rights.allows(l.Rights.caller, verbFor(op.GetMode() == dlmv1.Mode_MODE_SHARED), name)
	})
}

// acquired takes the grant of a request that did not wait.
func (l *LogChecker) acquired(s *LogSession, op *dlmv1.Acquire, a *dlmv1.Answer) {
	var all []queuePosition
	var ahead [][]*logWait
	for _, name := range LocksOf(op) {
		k := l.Lock(name)
		all = append(all, queuePosition{k, &logWait{
			session: s.ID, sequence: a.GetSequence(), limit: op.GetHoldLimitNanos(), delay: op.GetLockDelayNanos(), holdMode: holdModeOf(op),
			minimum: op.GetMinHoldNanos(), value: string(op.GetValue()), replaces: op.GetReplaces(), since: l.Now,
		}, 0})
		if op.GetReplaces() == 0 {
			ahead = append(ahead, k.queue)
		} else {
			ahead = append(ahead, nil)
		}
	}
	l.grantAll(s, a, all, ahead)
}

// grantAll takes the grant of an acquire: all of it, or it is wrong.
func (l *LogChecker) grantAll(s *LogSession, a *dlmv1.Answer, all []queuePosition, ahead [][]*logWait) {
	holds := a.GetHolds()
	if len(all) > 1 || all[0].w.replaces != 0 {
		l.w.Checked("G1 together")
		if len(holds) != len(all) || a.GetToken() != holds[0].GetToken() || !sameSlots(a.GetSlots(), holds[0].GetSlots()) {
			l.w.Fail("G1", "position %d: (%d, %d) asks for %d locks, all or none, and is answered %v", l.Index, s.ID, a.GetSequence(), len(all), a)
			return
		}
	} else {
		holds = GrantsOf(&dlmv1.Acquire{Lock: all[0].k.Name}, a)
	}
	for i, p := range all {
		x := holds[i]
		if x.GetLock() != p.k.Name {
			l.w.Fail("G1", "position %d: (%d, %d) asks for %q and is answered %v", l.Index, s.ID, a.GetSequence(), p.k.Name, a)
			return
		}
		h := &logHold{limit: p.w.limit, Delay: p.w.delay, holdMode: p.w.holdMode, value: p.w.value, slots: slotNumbers(x.GetSlots())}
		h.granted, h.date, h.minimum = l.Now, l.date, p.w.minimum
		if l.version >= core.Version4 {
			h.waited = l.Now - p.w.since
		}
		if p.w.replaces != 0 {
			l.replace(p.k, s, p.w, h)
		}
		l.grant(p.k, s, &dlmv1.Answer{Sequence: a.GetSequence(), Token: x.GetToken(), HoldDeadline: x.GetHoldDeadline()}, h, ahead[i])
	}
}

// replace ends the hold that another one takes the place of, and has that go on as it was.
func (l *LogChecker) replace(k *logLock, s *LogSession, w *logWait, now *logHold) {
	_, old := l.current(s, "a change of mode", k.Name, w.replaces, false)
	if old == nil {
		return
	}
	l.w.Checked("G1 change of mode")
	l.ended(k, old, dlmv1.EndedHold_END_MODE_CHANGED)
	l.drop(k, old, false)
	now.limit, now.deadline, now.goesOn, now.Former = old.limit, old.deadline, true, append(old.Former, old.Token)
	now.minimum = max(old.granted+old.minimum, l.Now) - l.Now
	if l.version >= core.Version3 && old.Permits > 0 {
		now.Suspended = old.holdMode
	}
	if old.Suspended.Permits > 0 && now.Permits == 0 {
		l.w.Checked("G1 a downgrade restores permits")
		now.holdMode = old.Suspended
	}
	if now.Delay == 0 {
		now.Delay = old.Delay
	}
	if now.value == "" {
		now.value = old.value
	}
}

// expectChange is expect for an acquire that replaces a hold.
func (l *LogChecker) expectChange(s *LogSession, op *dlmv1.Acquire) dlmv1.Reason {
	if no := l.expectHold(s, op.GetLock(), op.GetReplaces(), false); no != dlmv1.Reason_REASON_OK {
		return no
	}
	k, m := l.Lock(op.GetLock()), holdModeOf(op)
	if k.Hold(op.GetReplaces()).shared == m.shared {
		return dlmv1.Reason_REASON_ALREADY_HELD
	}
	for _, w := range k.queue {
		switch {
		case w.replaces == 0:
		case w.session == s.ID:
			return dlmv1.Reason_REASON_ALREADY_WAITING
		default:
			return dlmv1.Reason_REASON_OTHER_UPGRADE
		}
	}
	was := k.Hold(op.GetReplaces()).Suspended
	if was.Permits > 0 && m.Permits == 0 {
		m = was
	}
	permits, some := k.named()
	switch {
	case m.shared && some && permits != m.Permits:
		return dlmv1.Reason_REASON_OTHER_PERMITS
	case m.shared, len(k.Holds) == 1 && k.delayed == 0:
		return dlmv1.Reason_REASON_OK
	case op.WaitNanos != nil && op.GetWaitNanos() == 0:
		return dlmv1.Reason_REASON_NOT_ACQUIRED
	case l.version >= core.Version3 && l.quotaSpent(s.who, "waiters"):
		return dlmv1.Reason_REASON_LIMIT
	}
	return mustWait
}

// quotaExceeded says whether the client may not hold, or wait for, these locks too.
func (l *LogChecker) quotaExceeded(caller, of string, locks []string) bool {
	most := l.Rights.quota(caller, of)
	if most == 0 {
		return false
	}
	l.w.Checked("G10 quotas")
	more := uint64(len(locks))
	for _, name := range locks { // its own lock-delay does not keep it from waiting
		more -= bit(of == "locks" && l.Lock(name).chargedTo(caller))
	}
	return l.clientHas(caller, of)+more > most
}

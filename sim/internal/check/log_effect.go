package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

func (l *LogChecker) enqueue(s *LogSession, r *dlmv1.Request) {
	op := r.GetAcquire()
	if op == nil || op.WaitNanos != nil && op.GetWaitNanos() == 0 {
		l.w.Fail("G8", "position %d: (%d, %d) waits, but is no acquire that may", l.Index, s.ID, r.GetSequence())
		return
	}
	var places []queuePosition
	for _, name := range LocksOf(op) {
		k, w := l.Lock(name), &logWait{
			session: s.ID, sequence: r.GetSequence(), limit: op.GetHoldLimitNanos(), delay: op.GetLockDelayNanos(), holdMode: holdModeOf(op),
			minimum: op.GetMinHoldNanos(), value: string(op.GetValue()), replaces: op.GetReplaces(), since: l.Now,
		}
		if len(op.GetAlso()) > 0 {
			w.together = len(LocksOf(op))
		}
		if op.WaitNanos != nil {
			w.deadline = l.Now + op.GetWaitNanos()
		}
		k.queue, k.changed = append(k.queue, w), true
		places = append(places, queuePosition{k, w, len(k.queue) - 1})
		if op.GetReplaces() == 0 {
			l.bounded("waiters of a lock", uint64(len(k.queue)), l.limits.GetWaitersPerLock())
		}
	}
	if op.GetReplaces() != 0 {
		slot := s.slot(r.GetSequence())
		slot.lock, slot.replaces = op.GetLock(), op.GetReplaces()
	} else {
		l.bounded("holds and waits of a session", l.placesOf(s), l.limits.GetHoldsPerSession())
	}
	for _, p := range places {
		l.Drain.queued(l, p.k, p.w)
	}
}

// grant checks G1, G3, G7 and that the grantee lives, and notes the hold.
func (l *LogChecker) grant(k *logLock, s *LogSession, a *dlmv1.Answer, h *logHold, before []*logWait) {
	l.w.Checked("G1")
	l.w.Checked("G3")
	l.w.Checked("G7")
	l.granted(k, s, h)
	for _, other := range k.Holds {
		if !(other.shared && h.shared) {
			l.w.Fail("G1", "position %d: %q is granted under token %d while token %d holds it", l.Index, k.Name, a.GetToken(), other.Token)
		}
	}
	if h.Permits > 0 {
		l.w.Checked("G1 permits")
		if !k.admits(h.holdMode) {
			l.w.Fail("G1", "position %d: %q has %d permits, and token %d gets %d beside those that are taken", l.Index, k.Name, h.Permits, a.GetToken(), h.Weight)
		}
	}
	if k.barred(l.Now, h.shared) {
		l.w.Fail("G1", "position %d: %q is granted at %d, its lock-delay runs until %d", l.Index, k.Name, l.Now, k.delayed)
	}
	if a.GetToken() <= l.LastToken {
		l.w.Fail("G3", "position %d: token %d is granted after token %d", l.Index, a.GetToken(), l.LastToken)
	}
	for _, w := range before {
		if w.gone || w.deadline != 0 && w.deadline <= l.Now {
			continue
		}
		l.w.Fail("G7", "position %d: (%d, %d) gets %q before (%d, %d), which waits longer", l.Index, s.ID, a.GetSequence(), k.Name, w.session, w.sequence)
	}
	if s.Ended {
		l.w.Fail("G8", "position %d: %q is granted to session %d, which has ended", l.Index, k.Name, s.ID)
	}
	l.LastToken = max(l.LastToken, a.GetToken())
	h.Session, h.Token = s.ID, a.GetToken()
	if l.version != core.Version1 {
		h.sequence = a.GetSequence()
	}
	if h.limit > 0 && !h.goesOn {
		h.deadline = l.Now + h.limit
	}
	if h.deadline != a.GetHoldDeadline() {
		l.w.Fail("G9", "position %d: token %d is said to end at %d, its hold limit passes at %d", l.Index, h.Token, a.GetHoldDeadline(), h.deadline)
	}
	l.checkSlots(k, h)
	k.Holds, k.changed = append(k.Holds, h), true
}

// possible: could this answer for somebody who waits be given in the present state?
func (l *LogChecker) possible(a *dlmv1.Answer) bool {
	switch a.GetReason() {
	case dlmv1.Reason_REASON_OK:
	case dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT:
		k, w, _ := l.waiting(a) // the hold that was to be replaced has to be gone
		return w == nil || k.Hold(w.replaces) == nil || k.Hold(w.replaces).Revoked
	default:
		return true
	}
	for _, p := range l.places(a) {
		if p.w.gone || !p.k.could(l.Now, p.w) {
			return false
		}
		for _, b := range p.ahead() {
			if !b.gone && (b.deadline == 0 || b.deadline > l.Now) {
				return false
			}
		}
	}
	return true
}

func (l *LogChecker) waiting(a *dlmv1.Answer) (*logLock, *logWait, int) {
	if all := l.places(a); len(all) > 0 {
		return all[0].k, all[0].w, all[0].i
	}
	return nil, nil, 0
}

// other takes an answer that no request of the entry asked for: that of an acquire that waited.
func (l *LogChecker) other(a *dlmv1.Answer) {
	all := l.places(a)
	if len(all) == 0 {
		l.w.Fail("G4", "position %d: an answer for (%d, %d), which neither asked nor waits", l.Index, a.GetSession(), a.GetSequence())
		return
	}
	w := all[0].w
	s := l.Session(w.session)
	slot := s.slot(w.sequence)
	if slot != nil {
		slot.answer = a
	}
	var ahead [][]*logWait
	for _, p := range all {
		before := slices.Clone(p.ahead())
		if p.k.handed.taken(a, p.k.Name) {
			before = nil
		}
		ahead = append(ahead, before)
	}
	for _, p := range all {
		p.k.unqueue(p.w)
		l.Drain.left(l, p.w)
	}
	switch a.GetReason() {
	case dlmv1.Reason_REASON_OK:
		l.grantAll(s, a, all, ahead)
	case dlmv1.Reason_REASON_WAIT_TIMEOUT:
		l.w.Checked("G8")
		if w.deadline == 0 || w.deadline > l.Now {
			l.w.Fail("G8", "position %d: (%d, %d) times out at %d, its deadline is %d", l.Index, w.session, w.sequence, l.Now, w.deadline)
		}
	default:
		l.waitsEnded = append(l.waitsEnded, endedWait{a, slot})
	}
}

// endedWait is one that ended without a grant. A take-over later in the same entry forgets what was asked.
type endedWait struct {
	*dlmv1.Answer
	asked *logSlot // nil: it is forgotten
}

// rightlyEnded: a wait that ends without a grant, before its time, was cancelled, or its session or instance is no more.
func (l *LogChecker) rightlyEnded(a endedWait, reqs []*dlmv1.Request) {
	s, right, number := l.Session(a.GetSession()), false, "G8"
	switch reason := a.GetReason(); reason {
	case dlmv1.Reason_REASON_CANCELLED:
		right = slices.ContainsFunc(reqs, func(r *dlmv1.Request) bool {
			return r.GetSession() == s.ID && r.GetCancel().GetSequence() == a.GetSequence()
		})
	case dlmv1.Reason_REASON_INSTANCE_FENCED:
		n := len(s.takeovers)
		right = n > 0 && s.takeovers[n-1].index == l.Index
	case dlmv1.Reason_REASON_SESSION_EXPIRED:
		right, number = s.Ended && s.why == reason, "G9"
	case dlmv1.Reason_REASON_SESSION_CLOSED:
		right = s.Ended && s.why == reason
	case dlmv1.Reason_REASON_SESSION_REVOKED:
		right = s.Revoked
	case dlmv1.Reason_REASON_DENIED:
		right = slices.ContainsFunc(reqs, func(r *dlmv1.Request) bool { return r.GetSetRights() != nil })
	case dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT:
		slot := a.asked // the hold that was to be replaced is no more
		right = slot != nil && slot.replaces != 0 && (s.Ended || l.expectHold(s, slot.lock, slot.replaces, false) == reason)
	}
	l.w.Checked(number)
	if !right {
		l.w.Fail(number, "position %d: (%d, %d) stops waiting at %d with %v, which is not so", l.Index, s.ID, a.GetSequence(), l.Now, a.GetReason())
	}
}

// current: is (lock, token) the session's hold? Otherwise an accepted operation breaks G3.
func (l *LogChecker) current(s *LogSession, what, lock string, token uint64, exclusive bool) (*logLock, *logHold) {
	l.w.Checked("G3")
	k := l.Lock(lock)
	h := k.Hold(token)
	if h == nil || h.Session != s.ID || h.Revoked || exclusive && h.shared {
		l.w.Fail("G3", "position %d: %s under (%q, token %d) of session %d is accepted, it is not the current hold", l.Index, what, lock, token, s.ID)
		return k, nil
	}
	return k, h
}

func losesHold(a *dlmv1.Answer) bool {
	return slices.Contains([]dlmv1.Reason{
		dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT,
	}, a.GetReason())
}

// effect carries out a request that was answered OK (or released a revoked hold).
func (l *LogChecker) effect(s *LogSession, r *dlmv1.Request, a *dlmv1.Answer) {
	if op := r.GetRelease(); op != nil && losesHold(a) {
		l.amend(s, op.GetToken(), op.GetEnding())
	}
	switch a.GetReason() {
	case dlmv1.Reason_REASON_OK:
	case dlmv1.Reason_REASON_LOCK_REVOKED:
		if op := r.GetRelease(); op != nil {
			k := l.Lock(op.GetLock())
			if h := k.Hold(op.GetToken()); h != nil && h.Session == s.ID && h.Revoked {
				l.drop(k, h, true)
			}
			s.unblocked = slices.DeleteFunc(s.unblocked, func(u unblocked) bool { return u.lock == op.GetLock() && u.token == op.GetToken() })
			if _, unsure := l.revokedLease(s); !unsure {
				s.frozen = 0
			}
		}
		return
	default:
		return
	}
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_KeepAlive:
		l.lossesTold(s, a)
	case *dlmv1.Request_Close:
		l.endSession(s, dlmv1.Reason_REASON_SESSION_CLOSED, op.Close)
	case *dlmv1.Request_Acquire:
		used := l.usedLocks()
		l.acquired(s, op.Acquire, a)
		if op.Acquire.GetReplaces() == 0 {
			l.withinQuota(s.who, "locks")
			l.bounded("holds and waits of a session", l.placesOf(s), l.limits.GetHoldsPerSession())
		}
		if l.usedLocks() > used {
			l.bounded("locks in use", l.usedLocks(), l.limits.GetLocks())
		}
	case *dlmv1.Request_Cancel:
		l.cancel(s, op.Cancel, a)
	case *dlmv1.Request_Release:
		if k, h := l.current(s, "a release", op.Release.GetLock(), op.Release.GetToken(), false); h != nil {
			end := dlmv1.EndedHold_END_RELEASED
			if a.GetToken() != 0 { // handOver checks that
				end = dlmv1.EndedHold_END_HANDED_OVER
			}
			l.endAsDeclared(k, h, op.Release.GetEnding(), end)
			l.handOver(k, op.Release, a)
		}
	case *dlmv1.Request_SetValue:
		if k, h := l.current(s, "a new value", op.SetValue.GetLock(), op.SetValue.GetToken(), false); h != nil {
			h.value, k.changed = string(op.SetValue.GetValue()), true
		}
	case *dlmv1.Request_Renew:
		l.renew(s, op.Renew, a)
	case *dlmv1.Request_Revoke:
		l.revokeLock(s, op.Revoke, a)
	case *dlmv1.Request_RevokeSession:
		l.revokeSession(s, op.RevokeSession)
	case *dlmv1.Request_ReportExit:
		l.reportExit(s, op.ReportExit)
	case *dlmv1.Request_Append:
		l.append(s, op.Append, a)
	case *dlmv1.Request_Delete:
		l.delete(s, op.Delete)
	case *dlmv1.Request_SetRights:
		l.Rights.change(l.Index, op.SetRights.GetRights().GetText())
	case *dlmv1.Request_SetLimits:
		l.limits = Merged(l.limits, op.SetLimits.GetLimits())
		for _, s := range l.Sessions {
			s.window = max(s.window, l.limits.GetWindow())
		}
	}
}

// cancel checks what a cancel says about its acquire: nobody must be left with a hold that nobody knows of.
func (l *LogChecker) cancel(s *LogSession, op *dlmv1.Cancel, a *dlmv1.Answer) {
	l.w.Checked("G8 cancel")
	target := s.slot(op.GetSequence())
	if target == nil {
		if a.GetCancelled() != dlmv1.Reason_REASON_CANCELLED {
			l.w.Fail("G8", "position %d: the cancel of (%d, %d), which has not come, is answered %v", l.Index, s.ID, op.GetSequence(), a)
		}
		s.add(&logSlot{sequence: op.GetSequence(), cancelledAt: l.Index})
		return
	}
	want, token := dlmv1.Reason_REASON_CANCELLED, uint64(0)
	if target.answer != nil {
		if want = target.answer.GetReason(); want == dlmv1.Reason_REASON_OK {
			token = target.answer.GetToken()
		}
	}
	if a.GetCancelled() != want || a.GetToken() != token || target.waits() || token != 0 && len(a.GetHolds()) != len(target.answer.GetHolds()) {
		l.w.Fail("G8", "position %d: the cancel of (%d, %d) is answered %v under token %d; what became of it is %v under token %d",
			l.Index, s.ID, op.GetSequence(), a.GetCancelled(), a.GetToken(), want, token)
	}
	if token != 0 && !sameSlots(a.GetSlots(), target.answer.GetSlots()) {
		l.w.Fail("G1", "position %d: a cancel says that token %d has the slots %v", l.Index, token, a.GetSlots())
	}
}

func (l *LogChecker) renew(s *LogSession, op *dlmv1.Renew, a *dlmv1.Answer) {
	k, h := l.current(s, "a renewal", op.GetLock(), op.GetToken(), false)
	if h == nil {
		return
	}
	limit := h.limit
	if n := op.GetHoldLimitNanos(); n > 0 {
		limit = n
	}
	h.deadline, k.changed = 0, true
	h.keptOn = len(h.exits) > 0 && limit > uint64(time.Millisecond)
	if limit > 0 {
		h.deadline = l.Now + limit
	}
	if a.GetHoldDeadline() != h.deadline {
		l.w.Fail("G9", "position %d: token %d is renewed and said to end at %d, its hold limit passes at %d", l.Index, h.Token, a.GetHoldDeadline(), h.deadline)
	}
}

// revokeLock checks which holds a revoke took, and takes them.
func (l *LogChecker) revokeLock(by *LogSession, op *dlmv1.Revoke, a *dlmv1.Answer) {
	k := l.Lock(op.GetLock())
	var want, got []uint64
	for _, h := range slices.Clone(k.Holds) {
		if (op.GetToken() == 0 || h.Token == op.GetToken()) && (!h.Revoked || op.GetNow()) {
			want = append(want, h.Token)
		}
	}
	for _, loss := range a.GetLosses() {
		got = append(got, loss.GetToken())
	}
	if !slices.Equal(want, got) {
		l.w.Fail("G6", "position %d: a revoke of %q took the tokens %v, to take were %v", l.Index, k.Name, got, want)
	}
	for _, token := range want {
		if h := k.Hold(token); h.Kept() {
			l.w.Checked("G6 kept holds revoked")
			k.free(h)
			continue
		}
		l.endedByRevocation(k, k.Hold(token), dlmv1.EndedHold_END_REVOKED, by, op.GetWhy())
		l.revoke(k, k.Hold(token), op.GetNow())
	}
}

func (l *LogChecker) revokeSession(by *LogSession, op *dlmv1.RevokeSession) {
	s := l.Session(op.GetSession())
	if s == nil || s.Ended {
		l.w.Fail("G8", "position %d: session %d is no more and was revoked", l.Index, op.GetSession())
		return
	}
	s.Revoked = true
	l.endWaits(s)
	for _, k := range l.Locks {
		for _, h := range slices.Clone(k.Holds) {
			if h.Session == s.ID {
				l.endedByRevocation(k, h, dlmv1.EndedHold_END_SESSION_REVOKED, by, op.GetWhy())
				l.revoke(k, h, op.GetNow())
			}
		}
	}
	if op.GetNow() {
		l.endSession(s, dlmv1.Reason_REASON_SESSION_REVOKED, nil)
	}
}

func (l *LogChecker) append(s *LogSession, op *dlmv1.Append, a *dlmv1.Answer) {
	l.current(s, "an append", op.GetLock(), op.GetToken(), true)
	f := l.file(op.GetFile())
	if f == nil {
		f = &logFile{Name: op.GetFile(), Lock: op.GetLock(), ID: uint64(len(l.Files)) + 1, Born: l.Index}
		l.Files = append(l.Files, f)
		l.bounded("files", l.liveFiles(), l.limits.GetFiles())
	}
	l.w.Checked("G4")
	l.once(op.GetData())
	if f.Lock != op.GetLock() {
		l.w.Fail("G3", "position %d: an append to %q under %q is accepted, the file is bound to %q", l.Index, f.Name, op.GetLock(), f.Lock)
	}
	length := uint64(len(f.Data))
	f.Data = append(f.Data, op.GetData()...)
	if a.GetOffset() != length || a.GetLength() != uint64(len(f.Data)) {
		l.w.Fail("G4", "position %d: an append of %d bytes to %q is answered offset %d and length %d, the file had %d bytes",
			l.Index, len(op.GetData()), f.Name, a.GetOffset(), a.GetLength(), length)
	}
	f.lengths = append(f.lengths, fileLength{l.Index, uint64(len(f.Data))})
	l.bounded("bytes of a file", uint64(len(f.Data)), l.limits.GetFileBytes())
}

func (l *LogChecker) delete(s *LogSession, op *dlmv1.Delete) {
	l.current(s, "a delete", op.GetLock(), op.GetToken(), true)
	f := l.file(op.GetFile())
	if f == nil || f.Lock != op.GetLock() {
		l.w.Fail("G3", "position %d: a delete of %q under %q is accepted; there is no such file of that lock", l.Index, op.GetFile(), op.GetLock())
		return
	}
	f.Died = l.Index
}

// lossesTold: an answer that extends a lease must name every hold that was revoked and not confirmed, or its holder could
// believe in it for ever (G2).
func (l *LogChecker) lossesTold(s *LogSession, a *dlmv1.Answer) {
	var want, got []uint64
	for _, k := range l.Locks {
		for _, h := range k.Holds {
			if h.Session == s.ID && h.Revoked {
				want = append(want, h.Token)
			}
		}
	}
	for _, u := range l.unconfirmed(s) {
		want = append(want, u.token)
	}
	for _, loss := range a.GetLosses() {
		got = append(got, loss.GetToken())
	}
	slices.Sort(want)
	if !slices.Equal(want, got) {
		l.w.Fail("G2", "position %d: session %d is renewed and told of the revoked tokens %v, they are %v", l.Index, s.ID, got, want)
	}
}

// notice: what clients are told without asking must be true, or they would give up what they have.
func (l *LogChecker) notice(n *dlmv1.Notice) {
	s := l.Session(n.GetSession())
	switch n.GetKind() {
	case dlmv1.Notice_KIND_SESSION_LOST:
		l.w.Checked("G9")
		right := s != nil && (s.Ended && s.why == n.GetReason() || s.Revoked && n.GetReason() == dlmv1.Reason_REASON_SESSION_REVOKED)
		if !right {
			l.w.Fail("G9", "position %d: session %d is told that it is lost (%v) at %d, and it is not", l.Index, n.GetSession(), n.GetReason(), l.Now)
		}
	case dlmv1.Notice_KIND_LOCK_LOST:
		l.w.Checked("G9")
		if h := l.Lock(n.GetLock()).Hold(n.GetToken()); h != nil && !h.Revoked {
			l.w.Fail("G9", "position %d: session %d is told that it lost %q under token %d, and it did not", l.Index, n.GetSession(), n.GetLock(), n.GetToken())
		}
	}
}

// settled: after an entry nobody waits who need not (L3), or whose session or time is over (G8).
func (l *LogChecker) settled() {
	for _, k := range l.Locks {
		for i, w := range k.queue {
			l.w.Checked("L3")
			if w.gone {
				l.w.Fail("G8", "position %d: (%d, %d) still waits for %q, its session has ended", l.Index, w.session, w.sequence, k.Name)
			}
			if w.deadline != 0 && w.deadline <= l.Now {
				l.w.Fail("G8", "position %d: (%d, %d) still waits for %q after its time", l.Index, w.session, w.sequence, k.Name)
			}
			if l.couldHave(queuePosition{k, w, i}) {
				l.w.Fail("L3", "position %d: (%d, %d) waits for %q, which it could have", l.Index, w.session, w.sequence, k.Name)
			}
		}
		if k.handed.session != 0 {
			l.w.Fail("G7", "position %d: %q was handed over to session %d under token %d, which did not get it", l.Index, k.Name, k.handed.session, k.handed.token)
			k.handed = handOverTarget{}
		}
		if k.changed {
			k.keep(l.Index)
		}
	}
}

// keep notes the lock as it is after the entry.
func (k *logLock) keep(index uint64) {
	v := lockVersion{index: index, delayed: k.delayed}
	for _, h := range k.Holds {
		v.holds = append(v.holds, *h)
	}
	for _, w := range k.queue {
		v.waits = append(v.waits, *w)
	}
	k.history, k.changed = append(k.history, v), false
}

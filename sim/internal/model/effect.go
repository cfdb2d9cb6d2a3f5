package model

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// requireHold returns the lock and the hold under which an operation was accepted. If that is not a valid
// hold of the session, it reports a violation of G3 and returns a nil hold.
func (l *Log) requireHold(s *Session, what, lock string, token uint64, exclusive bool) (*lockState, *holdState) {
	l.report.Checked("G3")
	k := l.Lock(lock)
	h := k.Hold(token)
	if !h.validFor(s.ID) || exclusive && h.shared {
		l.report.Fail("G3",
			"position %d: %s under (%q, token %d) of session %d is accepted, it is not the current hold",
			l.Index, what, lock, token, s.ID)
		return k, nil
	}
	return k, h
}

func losesHold(a *dlmv1.Answer) bool {
	return slices.Contains([]dlmv1.Reason{
		dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT,
	}, a.GetReason())
}

// applyEffect carries out a request that was answered OK (or released a revoked hold).
func (l *Log) applyEffect(s *Session, r *dlmv1.Request, a *dlmv1.Answer) {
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
			s.unblocked = slices.DeleteFunc(s.unblocked, func(u unblocked) bool {
				return u.lock == op.GetLock() && u.token == op.GetToken()
			})
			if _, pending := l.revokedLease(s); !pending {
				s.frozen = 0
			}
		}
		return
	default:
		return
	}
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_KeepAlive:
		l.checkReportedLosses(s, a)
		l.checkMayIdle(s, a)
	case *dlmv1.Request_Close:
		l.endSession(s, dlmv1.Reason_REASON_SESSION_CLOSED, op.Close)
	case *dlmv1.Request_Acquire:
		used := l.usedLocks()
		l.grantImmediately(s, op.Acquire, a)
		if op.Acquire.GetReplaces() == 0 {
			l.checkQuota(s.who, "locks")
			l.checkLimit("holds and waits of a session", l.holdsAndWaits(s), l.limits.GetHoldsPerSession())
		}
		if l.usedLocks() > used {
			l.checkLimit("locks in use", l.usedLocks(), l.limits.GetLocks())
		}
	case *dlmv1.Request_Cancel:
		l.cancel(s, op.Cancel, a)
	case *dlmv1.Request_Release:
		if k, h := l.requireHold(s, "a release", op.Release.GetLock(), op.Release.GetToken(), false); h != nil {
			end := dlmv1.EndedHold_END_RELEASED
			if a.GetToken() != 0 { // handOver checks that
				end = dlmv1.EndedHold_END_HANDED_OVER
			}
			l.endAsDeclared(k, h, op.Release.GetEnding(), end)
			l.handOver(k, h, op.Release, a)
		}
	case *dlmv1.Request_SetValue:
		if k, h := l.requireHold(s, "a new value", op.SetValue.GetLock(), op.SetValue.GetToken(), false); h != nil {
			h.value, k.changed = string(op.SetValue.GetValue()), true
		}
	case *dlmv1.Request_DisableHeld:
		l.disableHeld(s, op.DisableHeld)
	case *dlmv1.Request_Renew:
		l.renew(s, op.Renew, a)
	case *dlmv1.Request_Revoke:
		l.revokeLock(s, op.Revoke, a)
	case *dlmv1.Request_RevokeSession:
		l.revokeSession(s, op.RevokeSession, a)
	case *dlmv1.Request_ReportExit:
		l.reportExit(s, op.ReportExit)
	case *dlmv1.Request_Append:
		l.append(s, op.Append, a)
	case *dlmv1.Request_Delete:
		l.delete(s, op.Delete)
	case *dlmv1.Request_ChangePool:
		l.changePool(s, op.ChangePool, a)
	case *dlmv1.Request_SetRights:
		l.Rights.change(l.Index, op.SetRights.GetRights().GetText())
	case *dlmv1.Request_SetLimits:
		l.limits = Merged(l.limits, op.SetLimits.GetLimits())
		for _, s := range l.Sessions {
			s.window = max(s.window, l.limits.GetWindow())
		}
	}
}

// cancel checks the result that a cancel reports for its acquire. A wrong result could leave a hold
// that no client knows of.
func (l *Log) cancel(s *Session, op *dlmv1.Cancel, a *dlmv1.Answer) {
	l.report.Checked("G8 cancel")
	target := s.slot(op.GetSequence())
	if target == nil {
		if a.GetCancelled() != dlmv1.Reason_REASON_CANCELLED {
			l.report.Fail("G8", "position %d: the cancel of (%d, %d), which has not come, is answered %v",
				l.Index, s.ID, op.GetSequence(), a)
		}
		s.add(&sequenceSlot{sequence: op.GetSequence(), cancelledAt: l.Index})
		return
	}
	want, token := dlmv1.Reason_REASON_CANCELLED, uint64(0)
	if target.answer != nil {
		want = target.answer.GetReason()
		if want == dlmv1.Reason_REASON_OK {
			token = target.answer.GetToken()
		}
	}
	sameResult := a.GetCancelled() == want && a.GetToken() == token
	sameHolds := token == 0 || len(a.GetHolds()) == len(target.answer.GetHolds())
	if !sameResult || !sameHolds || target.waits() {
		l.report.Fail("G8",
			"position %d: the cancel of (%d, %d) is answered %v under token %d; what became of it is %v under token %d",
			l.Index, s.ID, op.GetSequence(), a.GetCancelled(), a.GetToken(), want, token)
	}
	if token != 0 && !sameSlots(a.GetSlots(), target.answer.GetSlots()) {
		l.report.Fail("G1", "position %d: a cancel says that token %d has the slots %v", l.Index, token, a.GetSlots())
	}
}

func (l *Log) renew(s *Session, op *dlmv1.Renew, a *dlmv1.Answer) {
	k, h := l.requireHold(s, "a renewal", op.GetLock(), op.GetToken(), false)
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
		l.report.Fail("G9", "position %d: token %d is renewed and said to end at %d, its hold limit passes at %d",
			l.Index, h.Token, a.GetHoldDeadline(), h.deadline)
	}
}

// checkNotice checks that a reported loss is real, because the client gives up the session or hold.
func (l *Log) checkNotice(n *dlmv1.Notice) {
	s := l.Session(n.GetSession())
	switch n.GetKind() {
	case dlmv1.Notice_KIND_SESSION_LOST:
		l.report.Checked("G9")
		if s == nil || !s.lostFor(n.GetReason()) {
			l.report.Fail("G9", "position %d: session %d is told that it is lost (%v) at %d, and it is not",
				l.Index, n.GetSession(), n.GetReason(), l.Now)
		}
	case dlmv1.Notice_KIND_LOCK_LOST:
		l.report.Checked("G9")
		if h := l.Lock(n.GetLock()).Hold(n.GetToken()); h != nil && !h.Revoked {
			l.report.Fail("G9", "position %d: session %d is told that it lost %q under token %d, and it did not",
				l.Index, n.GetSession(), n.GetLock(), n.GetToken())
		}
	}
}

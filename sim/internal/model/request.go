package model

import (
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/digest"
)

// applyRequest checks and applies a request. a is its response, or nil if it waits.
func (l *Log) applyRequest(r *dlmv1.Request, a *dlmv1.Answer) {
	l.beginStep()
	at, op, ok := l.wire.sent(r)
	l.report.Checked("G4 sent")
	if !ok || op != digest.Op(r) {
		l.report.Fail("G4", "position %d: request (%d, %d) is in the log, and nobody has sent it: %v",
			l.Index, r.GetSession(), r.GetSequence(), r)
	}
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		l.open(r, op.Open, a, at)
		return
	case *dlmv1.Request_Attach:
		l.attach(r, op.Attach, a, at)
		return
	}
	s := l.Session(r.GetSession())
	if s == nil || s.Ended || r.GetInstance() != s.Instance {
		l.checkSessionGone(s, r, a)
		return
	}
	if l.isForeign(s) || l.isUnremembered(s) {
		l.checkForeignDenied(s, r, a)
		return
	}
	if slot := s.slot(r.GetSequence()); slot != nil {
		l.checkDuplicate(r, a, slot)
		return
	}
	if !l.admit(s, r, a) {
		return
	}
	slot := &sequenceSlot{sequence: r.GetSequence(), digest: digest.Op(r), answer: a}
	s.recordSequence(r, slot)
	if !s.Revoked {
		l.renewLease(s, at)
	}
	if clientName(s.who) == clientName(l.Rights.caller) {
		l.bindToCaller(s)
	}
	want := l.expect(s, r)
	if a == nil {
		if want != mustWait {
			number := "G6"
			if want == dlmv1.Reason_REASON_LIMIT || want == dlmv1.Reason_REASON_INVALID {
				number = "G10"
			}
			l.report.Fail(number, "position %d: (%d, %d) waits, by the log before it the answer is %v",
				l.Index, s.ID, r.GetSequence(), want)
		}
		l.enqueue(s, r)
		return
	}
	l.applyEffect(s, r, a)
	l.checkAnswer(s, r, a, want)
}

// admit reports whether a request with a new sequence number is executed. If not, it checks the
// refusal.
func (l *Log) admit(s *Session, r *dlmv1.Request, a *dlmv1.Answer) bool {
	_, closes := r.GetOp().(*dlmv1.Request_Close)
	_, cancels := r.GetOp().(*dlmv1.Request_Cancel)
	old := a.GetReason() == dlmv1.Reason_REASON_TOO_OLD
	switch {
	case s.passedOver(r.GetSequence()):
		l.report.Checked("G4 passed over")
		if !old {
			l.report.Fail("G4", "position %d: (%d, %d) is awaited no longer and is not refused as too old: %v",
				l.Index, s.ID, r.GetSequence(), a)
		}
		return false
	case s.Revoked && !closes:
		if a == nil || a.GetReason() != dlmv1.Reason_REASON_SESSION_REVOKED {
			l.report.Fail("G8", "position %d: request (%d, %d) of a revoked session got through: %v",
				l.Index, s.ID, r.GetSequence(), a)
		}
		return false
	case a == nil || !isRefusal(a):
		return true
	case old && cancels:
		return true // this is the cancel's result: its acquire is too old
	case a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL:
		return false
	case s.Revoked && a.GetReason() == dlmv1.Reason_REASON_SESSION_REVOKED:
		return false
	}
	number := "G6"
	if a.GetReason() == dlmv1.Reason_REASON_SESSION_EXPIRED {
		number = "G9"
	}
	l.report.Fail(number, "position %d: request (%d, %d) is refused with %v; its session lives and its sequence is new",
		l.Index, s.ID, r.GetSequence(), a.GetReason())
	return false
}

// checkSessionGone checks the response to an unknown or ended session, or to a fenced instance.
func (l *Log) checkSessionGone(s *Session, r *dlmv1.Request, a *dlmv1.Answer) {
	l.report.Checked("G8")
	want := dlmv1.Reason_REASON_INSTANCE_FENCED
	switch {
	case s == nil:
		want = dlmv1.Reason_REASON_NO_SESSION
	case s.Ended:
		want = s.why
	}
	switch {
	case a == nil || !isRefusal(a):
		l.report.Fail("G8", "position %d: request (%d, %d) of a session or instance that is no more got through",
			l.Index, r.GetSession(), r.GetSequence())
	case a.GetReason() != want:
		number := "G8"
		if a.GetReason() == dlmv1.Reason_REASON_SESSION_EXPIRED {
			number = "G9"
		}
		l.report.Fail(number, "position %d: request (%d, %d) is told %v, and the truth is %v",
			l.Index, r.GetSession(), r.GetSequence(), a.GetReason(), want)
	}
}

// checkDuplicate checks the response to a request whose sequence number is already in the log.
func (l *Log) checkDuplicate(r *dlmv1.Request, a *dlmv1.Answer, slot *sequenceSlot) {
	l.report.Checked("G4")
	reason := a.GetReason()
	switch {
	case a == nil:
		if !slot.waits() {
			l.report.Fail("G4", "position %d: (%d, %d) has an answer and now waits",
				l.Index, r.GetSession(), r.GetSequence())
		}
	case slot.forgettable && l.heldBy(r, slot) != nil && !proto.Equal(a, slot.answer):
		// The server has dropped the result, but the hold is still valid, so it rebuilds the grant.
		l.report.Checked("G8 said anew")
		l.checkListedSlots(GrantsOf(r.GetAcquire(), a))
		if h := l.heldBy(r, slot); reason != dlmv1.Reason_REASON_OK || !reportsHold(a, h) {
			l.report.Fail("G8",
				"position %d: (%d, %d) asks again for a lock that it holds under token %d, and is answered %v",
				l.Index, r.GetSession(), r.GetSequence(), h.Token, a)
		}
	case reason == dlmv1.Reason_REASON_TOO_OLD && !proto.Equal(a, slot.answer):
		// The comparison excludes a cancel whose recorded result is TOO_OLD.
		if !slot.forgettable || slot.waits() {
			l.report.Fail("G4", "position %d: (%d, %d) is awaited and was forgotten",
				l.Index, r.GetSession(), r.GetSequence())
		}
	case reason == dlmv1.Reason_REASON_SEQUENCE_REUSED:
		if slot.digest == digest.Op(r) {
			l.report.Fail("G4", "position %d: (%d, %d) is the same request and said to be another",
				l.Index, r.GetSession(), r.GetSequence())
		}
	case slot.cancelledAt != 0 && slot.answer == nil:
		// This is the first copy after the cancel. It has no effect and does not renew the session.
		l.report.Checked("G8 cancel")
		if reason != dlmv1.Reason_REASON_CANCELLED || a.GetIndex() != slot.cancelledAt {
			l.report.Fail("G8", "position %d: (%d, %d) was cancelled before it came, and is answered %v",
				l.Index, r.GetSession(), r.GetSequence(), a)
		}
		slot.answer, slot.digest = a, digest.Op(r)
	case slot.answer == nil || !proto.Equal(a, slot.answer):
		l.report.Fail("G4", "position %d: a duplicate of (%d, %d) got another answer: %v, first %v",
			l.Index, r.GetSession(), r.GetSequence(), a, slot.answer)
	}
}

// heldBy returns a hold that the slot's acquire was granted, if it is still valid and r is a copy of
// that acquire. Otherwise it returns nil.
func (l *Log) heldBy(r *dlmv1.Request, slot *sequenceSlot) *holdState {
	if r.GetAcquire() == nil || slot.digest != digest.Op(r) || slot.answer.GetToken() == 0 {
		return nil
	}
	for _, x := range GrantsOf(r.GetAcquire(), slot.answer) {
		if h := l.Lock(x.GetLock()).Hold(x.GetToken()); h.validFor(r.GetSession()) && h.sequence == r.GetSequence() {
			return h
		}
	}
	return nil
}

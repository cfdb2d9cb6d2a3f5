package model

import (
	"bytes"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/observe"
)

// wire tells the model what clients have sent.
type wire interface {
	// sent returns when the request was first sent, and the digest of its operation at that time.
	sent(r *dlmv1.Request) (at time.Duration, op uint64, ok bool)
}

// Log is the reference model of the lock table. It recomputes from the log what each
// response must be, and so checks G1, G3, G4, G5, G7, G8, G9, G10 and L3, entry by entry. It takes
// nothing from core but the outputs that it judges.
type Log struct {
	report   observe.Reporter
	wire     wire
	driftPPM uint64 // the maximum drift between two clocks

	Index       uint64 // of the newest entry
	version     uint64 // of its batch; some decisions depend on it
	Now         uint64
	date        uint64 // the leader's wall clock
	trueNow     time.Duration
	LastToken   uint64
	LastSession uint64
	limits      *dlmv1.Limits
	Rights      permissions
	Sessions    []*Session
	Locks       []*lockState
	Files       []*File
	history     []*endedHold
	RevokedNow  map[uint64]unblocked     // by token
	ExpiredAt   map[uint64]time.Duration // when time alone ended a token's hold
	Expired     []uint64                 // sessions, in order
	opens       map[string]*dlmv1.Answer
	openOps     map[string]uint64 // digest of the open
	entries     map[uint64]uint64 // hash of each entry and its outputs
	answers     map[uint64][]*dlmv1.Answer
	waitsEnded  []endedWait // the waits that the current entry has ended without a grant
	Drain       drainChecker
	written     map[string]uint64 // the log index of each append, by its first bytes

	// sessionDenials are the responses to logged requests whose callers could not act for the session.
	sessionDenials []*dlmv1.Answer
}

// NewLog returns the model of a cluster that starts with these limits. driftPPM is the real
// maximum drift between any two clocks, in parts per million, whatever the limits say.
func NewLog(report observe.Reporter, wire wire, limits *dlmv1.Limits, driftPPM uint64) *Log {
	return &Log{
		report: report, wire: wire, driftPPM: driftPPM, limits: limits, RevokedNow: map[uint64]unblocked{},
		ExpiredAt: map[uint64]time.Duration{},
		opens:     map[string]*dlmv1.Answer{}, openOps: map[string]uint64{},
		entries: map[uint64]uint64{}, answers: map[uint64][]*dlmv1.Answer{},
	}
}

// Entry checks an applied entry and updates the model. The hash covers the entry's outputs.
func (l *Log) Entry(trueNow time.Duration, index, stamp, hash uint64, reqs []*dlmv1.Request, out core.Output) {
	if index <= l.Index {
		l.report.Checked("G5")
		if l.entries[index] != hash {
			l.report.Fail("G5", "log position %d was applied again and brought about something else", index)
		}
		return
	}
	l.Index, l.trueNow, l.version = index, trueNow, out.Version
	l.entries[index] = hash
	l.answers[index] = out.Answers
	if stamp < l.Now {
		l.report.Fail("G9", "position %d is stamped %d, after %d: cluster time went back", index, stamp, l.Now)
	}
	l.Now = max(l.Now, stamp)
	l.date = out.UnixMillis
	l.beginStep()
	l.fireTimers(trueNow)

	answers := l.applyTimerAnswers(out.Answers)
	for i, r := range reqs {
		l.Rights.caller = ""
		if len(out.Callers) > 0 {
			l.Rights.caller = out.Callers[i]
		}
		n := l.answerIndex(answers, out.Notices, r)
		if n < 0 {
			l.applyRequest(r, nil)
			continue
		}
		// The waiters that a request affects are answered before the request itself. So the model
		// applies the request just before the first response that is impossible without it.
		applied := false
		for _, a := range answers[:n] {
			if !applied && !l.possible(a) {
				applied = true
				l.applyRequest(r, answers[n])
			}
			l.answerWaiter(a)
		}
		if !applied {
			l.applyRequest(r, answers[n])
		}
		answers = answers[n+1:]
	}
	for _, a := range answers {
		l.answerWaiter(a)
	}
	for _, n := range out.Notices {
		l.checkNotice(n)
	}
	for _, a := range l.waitsEnded {
		l.checkWaitEnd(a, reqs)
	}
	l.waitsEnded = l.waitsEnded[:0]
	l.finishEntry()
	l.checkWaiterPermissions(reqs)
}

// applyTimerAnswers applies the leading responses that timers caused before the entry's first request, and
// returns the rest. A grant belongs to them only if it is possible without any request.
func (l *Log) applyTimerAnswers(answers []*dlmv1.Answer) []*dlmv1.Answer {
	for i, a := range answers {
		k, w, _ := l.findWaiter(a)
		if w == nil {
			return answers[i:]
		}
		due := w.gone || w.replaces != 0 && k.Hold(w.replaces) == nil
		switch a.GetReason() {
		case dlmv1.Reason_REASON_OK:
			due = l.possible(a)
		case dlmv1.Reason_REASON_ALREADY_HELD:
			due = w.refused
		case dlmv1.Reason_REASON_WAIT_TIMEOUT, dlmv1.Reason_REASON_SESSION_EXPIRED:
			due = true
		}
		if !due {
			return answers[i:]
		}
		l.answerWaiter(a)
	}
	return nil
}

// answerIndex returns the index of the request's own response, or -1 if the request waits.
func (l *Log) answerIndex(answers []*dlmv1.Answer, notices []*dlmv1.Notice, r *dlmv1.Request) int {
	n := OwnAnswer(answers, r)
	if n < 0 || IsQueued(notices, r) {
		return -1
	}
	if s := l.Session(r.GetSession()); s != nil {
		if slot := s.slot(r.GetSequence()); slot != nil && slot.waits() {
			switch answers[n].GetReason() {
			case dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_INSTANCE_FENCED, dlmv1.Reason_REASON_SEQUENCE_REUSED:
			default:
				return -1 // this response is due to a later request of the entry, which ends the wait
			}
		}
	}
	return n
}

// OwnAnswer returns the index of the first response to r, or -1.
func OwnAnswer(answers []*dlmv1.Answer, r *dlmv1.Request) int {
	key := idempotencyKey(r)
	for i, a := range answers {
		if key != nil {
			if bytes.Equal(key, a.GetKey()) {
				return i
			}
		} else if a.GetSession() == r.GetSession() && a.GetSequence() == r.GetSequence() && len(a.GetKey()) == 0 {
			return i
		}
	}
	return -1
}

// idempotencyKey returns the key that identifies an open or an attach, or nil.
func idempotencyKey(r *dlmv1.Request) []byte {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return op.Open.GetKey()
	case *dlmv1.Request_Attach:
		return op.Attach.GetKey()
	}
	return nil
}

// IsQueued reports whether a notice says that r has entered a queue.
func IsQueued(notices []*dlmv1.Notice, r *dlmv1.Request) bool {
	for _, n := range notices {
		same := n.GetSession() == r.GetSession() && n.GetSequence() == r.GetSequence()
		if same && n.GetKind() == dlmv1.Notice_KIND_QUEUED {
			return true
		}
	}
	return false
}

// isRefusal reports whether a response is not a recorded result. The request then had no effect, and
// its copies may get different responses.
func isRefusal(a *dlmv1.Answer) bool {
	switch a.GetReason() {
	case dlmv1.Reason_REASON_TOO_OLD, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_NO_SESSION,
		dlmv1.Reason_REASON_SESSION_ENDED, dlmv1.Reason_REASON_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_CLOSED,
		dlmv1.Reason_REASON_SESSION_REVOKED, dlmv1.Reason_REASON_INSTANCE_FENCED:
		return true
	}
	return a.GetIndex() == 0
}

package model

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
)

// Replies checks the messages between clients and servers: equal requests get equal responses
// (G4), every response is in the log (G5), and a call takes effect after everything that was
// answered before it began (G6).
type Replies struct {
	report observe.Reporter
	Log    *Log
	first  map[RequestID]*dlmv1.Answer
	Out    map[RequestID]*firstSend
	Acked  uint64 // the highest log index in a response that a client has received
	// Withdrawn are the sessions whose client went back to a withdrawn token, and could not renew.
	Withdrawn []uint64
	// CloseDenied are those of them that their client has tried to close with that token.
	CloseDenied []uint64
	// sessionDenials are the responses that have rightly denied a caller the session.
	sessionDenials map[answerID][]*dlmv1.Answer
}

// RequestID identifies the copies of one request. Two instances of a session use the same sequence
// numbers, and the log accepts only the current one's.
type RequestID struct {
	Session, Instance, Sequence uint64
	key                         string // of an open or an attach
}

// idOf returns a request's ID. It includes the instance that an attach replaces, because a client
// that learns of a newer instance retries under the same key to replace that one.
func idOf(r *dlmv1.Request) RequestID {
	return RequestID{
		r.GetSession(), r.GetInstance() + r.GetAttach().GetReplaces(), r.GetSequence(), string(idempotencyKey(r)),
	}
}

// firstSend records the first transmission of a request.
type firstSend struct {
	At        time.Duration
	Op        uint64 // digest
	keepAlive bool   // from the library, which stays within its window
	closes    bool
}

// NewReplies returns a checker whose Log the caller must set.
func NewReplies(report observe.Reporter) *Replies {
	return &Replies{
		report: report, first: map[RequestID]*dlmv1.Answer{}, Out: map[RequestID]*firstSend{},
		sessionDenials: map[answerID][]*dlmv1.Answer{},
	}
}

// Request records the first transmission of a request, and checks that later copies are equal.
func (c *Replies) Request(now time.Duration, r *dlmv1.Request) {
	id := idOf(r)
	before := c.Out[id]
	if before == nil {
		c.Out[id] = &firstSend{now, digest.Op(r), r.GetKeepAlive() != nil && r.GetWatermark() != 0, r.GetClose() != nil}
		return
	}
	if before.Op != digest.Op(r) {
		c.report.Fail("G4", "(%d, %d) is sent for two different operations, now %v", id.Session, id.Sequence, r)
	}
}

func (c *Replies) sent(r *dlmv1.Request) (at time.Duration, op uint64, ok bool) {
	s := c.Out[idOf(r)]
	if s == nil {
		return 0, 0, false
	}
	return s.At, s.Op, true
}

// SessionDenied records a response that has rightly denied a caller the session, according to
// Denials. It is not the request's result, on whichever connection the network delivers a copy.
func (c *Replies) SessionDenied(a *dlmv1.Answer) {
	id := answerIDOf(a)
	c.sessionDenials[id] = append(c.sessionDenials[id], a)
}

func (c *Replies) deniesSession(a *dlmv1.Answer) bool {
	return hasEqual(c.sessionDenials[answerIDOf(a)], a)
}

// Answer checks a response that has reached a client.
func (c *Replies) Answer(a *dlmv1.Answer) {
	if a.GetIndex() == 0 {
		c.checkUnlogged(a)
		return
	}
	c.Acked = max(c.Acked, a.GetIndex())
	if c.deniesSession(a) {
		return
	}
	c.report.Checked("G5 reply")
	if !hasEqual(c.Log.answers[a.GetIndex()], a) && !c.Log.implies(a) {
		c.report.Fail("G5", "an answer that the log does not hold at position %d: %v", a.GetIndex(), a)
	}
	if isRefusal(a) || a.GetSequence() == 0 {
		return // opens and attaches are compared in the log
	}
	id := RequestID{Session: a.GetSession(), Sequence: a.GetSequence()}
	first := c.first[id]
	if first == nil {
		c.first[id] = a
		return
	}
	c.report.Checked("G4 reply")
	if a.GetToken() != 0 && a.GetToken() == first.GetToken() && a.GetReason() == first.GetReason() {
		return // other fields differ if the server has rebuilt a grant; Log checks those
	}
	holds := a.GetHolds()
	repeated := func(h *dlmv1.Hold) bool { return h.GetToken() == holds[0].GetToken() }
	if len(holds) > 0 && slices.ContainsFunc(first.GetHolds(), repeated) {
		return // likewise, of several locks
	}
	if !proto.Equal(first, a) {
		c.report.Fail("G4", "two answers to (%d, %d): %v and %v", a.GetSession(), a.GetSequence(), first, a)
	}
}

// checkUnlogged checks a response that did not go through the log. Only reasons that leave the request
// without any effect are allowed.
func (c *Replies) checkUnlogged(a *dlmv1.Answer) {
	c.report.Checked("G4 reply")
	switch a.GetReason() {
	case dlmv1.Reason_REASON_INVALID, dlmv1.Reason_REASON_UNSUPPORTED, dlmv1.Reason_REASON_NOT_LEADER,
		dlmv1.Reason_REASON_OVERLOADED, dlmv1.Reason_REASON_UNAVAILABLE, dlmv1.Reason_REASON_WINDOW_FULL,
		dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_DISK_FULL:
		if a.GetReason() == dlmv1.Reason_REASON_INVALID && a.GetLimit() != 0 && a.GetSequence() != 0 {
			c.report.Fail("G4",
				"(%d, %d) is refused for good by a limit that may be raised, and not in the log: "+
					"a copy of it could take effect later: %v",
				a.GetSession(), a.GetSequence(), a)
		}
		// The library keeps room for keep-alives in the window that its session was opened with.
		if a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL && c.isKeepAlive(a) {
			c.report.Fail("L4",
				"the keep-alive (%d, %d) is refused, for want of room in the window: "+
					"a client that renews would lose its session: %v",
				a.GetSession(), a.GetSequence(), a)
		}
		if a.GetDetail() == "" {
			c.report.Fail("G10", "(%d, %d) is refused with %v and without a word",
				a.GetSession(), a.GetSequence(), a.GetReason())
		}
	case dlmv1.Reason_REASON_DENIED: // the client used a withdrawn or expired token, and has another
		if !slices.Contains(c.Withdrawn, a.GetSession()) {
			c.Withdrawn = append(c.Withdrawn, a.GetSession())
		}
		if c.isClose(a) && !slices.Contains(c.CloseDenied, a.GetSession()) {
			c.CloseDenied = append(c.CloseDenied, a.GetSession())
		}
		if !c.deniesSession(a) {
			c.report.Fail("G4", "(%d, %d) is denied without a result, and not because of its token: %v",
				a.GetSession(), a.GetSequence(), a)
		}
	default:
		c.report.Fail("G4", "(%d, %d) is answered before the log with what only the log may say: %v",
			a.GetSession(), a.GetSequence(), a)
	}
}

// isKeepAlive reports whether a sequence of a session was used for a keep-alive and nothing else.
func (c *Replies) isKeepAlive(a *dlmv1.Answer) bool {
	s, only := c.Log.Session(a.GetSession()), false
	if s == nil {
		return false
	}
	for instance := s.Instance; instance > 0; instance-- {
		if x := c.Out[RequestID{Session: s.ID, Instance: instance, Sequence: a.GetSequence()}]; x != nil {
			if !x.keepAlive {
				return false
			}
			only = true
		}
	}
	return only
}

// isClose reports whether a response is to a close by the session's current instance.
func (c *Replies) isClose(a *dlmv1.Answer) bool {
	s := c.Log.Session(a.GetSession())
	if s == nil {
		return false
	}
	sent := c.Out[RequestID{Session: s.ID, Instance: s.Instance, Sequence: a.GetSequence()}]
	return sent != nil && sent.closes
}

// CallStart is the state of the run when a client made a call.
type CallStart struct {
	Op    *dlmv1.Request
	Made  time.Duration
	Acked uint64 // the highest index that any client had been answered from
}

// Ended checks that a call took effect after everything that was answered before it began.
func (c *Replies) Ended(k CallStart, a *dlmv1.Answer) {
	if a.GetIndex() == 0 {
		return
	}
	c.report.Checked("G6 order")
	before := a.GetIndex() <= k.Acked
	if a.GetReason() == dlmv1.Reason_REASON_INSTANCE_FENCED {
		// It may be said from applied state, even a former leader's, and is true while the session lasts.
		before = a.GetIndex() < k.Acked && !c.existedAt(a.GetSession(), k.Acked)
	}
	if before && k.Op.GetRelease() != nil {
		before = !c.sentBefore(a, k.Made) // the call may have joined a release that was in flight
	}
	if before {
		c.report.Fail("G6",
			"a call took effect at position %d, though position %d had been answered before it was made: %v",
			a.GetIndex(), k.Acked, a)
	}
}

// existedAt reports whether a session was known, and had not ended by a log index.
func (c *Replies) existedAt(session, index uint64) bool {
	s := c.Log.Session(session)
	return s != nil && (s.endedAt == 0 || s.endedAt > index)
}

// sentBefore reports whether the request that is answered went out before a time.
func (c *Replies) sentBefore(a *dlmv1.Answer, at time.Duration) bool {
	s := c.Log.Session(a.GetSession())
	if s == nil {
		return false
	}
	for instance := s.Instance; instance > 0; instance-- {
		if x := c.Out[RequestID{Session: s.ID, Instance: instance, Sequence: a.GetSequence()}]; x != nil {
			return x.At < at
		}
	}
	return false
}

// implies reports whether a response is correct although the log does not contain it. The result of a
// request that its cancel overtook is part of the cancel's result. Fencing an instance is never
// undone, so a server may report it from applied state.
func (l *Log) implies(a *dlmv1.Answer) bool {
	s := l.Session(a.GetSession())
	if s == nil {
		return false
	}
	switch a.GetReason() {
	case dlmv1.Reason_REASON_CANCELLED:
		slot := s.slot(a.GetSequence())
		return slot == nil && s.Instance > 1 || slot != nil && slot.cancelledAt == a.GetIndex()
	case dlmv1.Reason_REASON_INSTANCE_FENCED:
		for _, t := range s.takeovers {
			if t.instance == a.GetInstance() && t.index <= a.GetIndex() {
				return true
			}
		}
	}
	return false
}

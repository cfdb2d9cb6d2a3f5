package check

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// ReplyChecker checks the messages between clients and servers: equal requests get equal responses
// (G4), every response is in the log (G5), and a call takes effect after everything that was
// answered before it began (G6).
type ReplyChecker struct {
	w     Reporter
	Log   *LogChecker
	first map[RequestID]*dlmv1.Answer
	Out   map[RequestID]*firstSend
	Acked uint64 // highest log position that a client has had an answer from
	// Withdrawn are the sessions whose client went back to a withdrawn token, and could not renew.
	Withdrawn []uint64
	// CloseDenied are those of them that their client has tried to close with that token.
	CloseDenied []uint64
}

// RequestID identifies the copies of one request. Two instances of a session use the same sequence
// numbers, and the log accepts only the current one's.
type RequestID struct {
	Session, Instance, Sequence uint64
	key                         string // of an open or an attach
}

// idOf: an attach that is told that another instance is there is sent again to replace that one, under the same key.
func idOf(r *dlmv1.Request) RequestID {
	return RequestID{r.GetSession(), r.GetInstance() + r.GetAttach().GetReplaces(), r.GetSequence(), string(idempotencyKey(r))}
}

// firstSend records the first transmission of a request.
type firstSend struct {
	At     time.Duration
	Op     uint64 // digest
	lives  bool   // it is a keep-alive of the library, which minds its window
	closes bool
}

// NewReplyChecker returns a checker whose Log the caller must set.
func NewReplyChecker(w Reporter) *ReplyChecker {
	return &ReplyChecker{w: w, first: map[RequestID]*dlmv1.Answer{}, Out: map[RequestID]*firstSend{}}
}

// Request notes when a request is sent for the first time, and that its copies are equal.
func (c *ReplyChecker) Request(now time.Duration, r *dlmv1.Request) {
	id := idOf(r)
	before := c.Out[id]
	if before == nil {
		c.Out[id] = &firstSend{now, HashOp(r), r.GetKeepAlive() != nil && r.GetWatermark() != 0, r.GetClose() != nil}
		return
	}
	if before.Op != HashOp(r) {
		c.w.Fail("G4", "(%d, %d) is sent for two different operations, now %v", id.Session, id.Sequence, r)
	}
}

func (c *ReplyChecker) sent(r *dlmv1.Request) (at time.Duration, op uint64, ok bool) {
	s := c.Out[idOf(r)]
	if s == nil {
		return 0, 0, false
	}
	return s.At, s.Op, true
}

// Answer checks a response that has reached a client.
func (c *ReplyChecker) Answer(a *dlmv1.Answer) {
	if a.GetIndex() == 0 {
		c.refused(a)
		return
	}
	c.Acked = max(c.Acked, a.GetIndex())
	c.w.Checked("G5 reply")
	found := false
	for _, logged := range c.Log.answers[a.GetIndex()] {
		found = found || proto.Equal(logged, a)
	}
	if !found && !c.Log.told(a) {
		c.w.Fail("G5", "an answer that the log does not hold at position %d: %v", a.GetIndex(), a)
	}
	if refusal(a) || a.GetSequence() == 0 {
		return // opens and attaches are compared in the log
	}
	id := RequestID{Session: a.GetSession(), Sequence: a.GetSequence()}
	first := c.first[id]
	if first == nil {
		c.first[id] = a
		return
	}
	c.w.Checked("G4 reply")
	if a.GetToken() != 0 && a.GetToken() == first.GetToken() && a.GetReason() == first.GetReason() {
		return // a grant that was forgotten is said anew: the log checker has judged it
	}
	if holds := a.GetHolds(); len(holds) > 0 && slices.ContainsFunc(first.GetHolds(), func(h *dlmv1.Hold) bool { return h.GetToken() == holds[0].GetToken() }) {
		return // likewise, of several locks
	}
	if !proto.Equal(first, a) {
		c.w.Fail("G4", "two answers to (%d, %d): %v and %v", a.GetSession(), a.GetSequence(), first, a)
	}
}

// refused: only these may be said before the log, for any of them leaves the request as if it had never come.
func (c *ReplyChecker) refused(a *dlmv1.Answer) {
	c.w.Checked("G4 reply")
	switch a.GetReason() {
	case dlmv1.Reason_REASON_INVALID, dlmv1.Reason_REASON_UNSUPPORTED, dlmv1.Reason_REASON_NOT_LEADER,
		dlmv1.Reason_REASON_OVERLOADED, dlmv1.Reason_REASON_UNAVAILABLE, dlmv1.Reason_REASON_WINDOW_FULL,
		dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_DISK_FULL:
		if a.GetReason() == dlmv1.Reason_REASON_INVALID && a.GetLimit() != 0 && a.GetSequence() != 0 {
			c.w.Fail("G4", "(%d, %d) is refused for good by a limit that may be raised, and not in the log: a copy of it could take effect later: %v",
				a.GetSession(), a.GetSequence(), a)
		}
		// The library keeps room for keep-alives in the window that its session was opened with.
		if a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL && c.keepAlive(a) {
			c.w.Fail("L4", "the keep-alive (%d, %d) is refused, for want of room in the window: a client that renews would lose its session: %v",
				a.GetSession(), a.GetSequence(), a)
		}
		if a.GetDetail() == "" {
			c.w.Fail("G10", "(%d, %d) is refused with %v and without a word", a.GetSession(), a.GetSequence(), a.GetReason())
		}
	case dlmv1.Reason_REASON_DENIED: // to a withdrawn token, whose client has another
		if !slices.Contains(c.Withdrawn, a.GetSession()) {
			c.Withdrawn = append(c.Withdrawn, a.GetSession())
		}
		if c.isClose(a) && !slices.Contains(c.CloseDenied, a.GetSession()) {
			c.CloseDenied = append(c.CloseDenied, a.GetSession())
		}
		if !strings.Contains(a.GetDetail(), "the token of") {
			c.w.Fail("G4", "(%d, %d) is denied without a result, and not because of its token: %v", a.GetSession(), a.GetSequence(), a)
		}
	default:
		c.w.Fail("G4", "(%d, %d) is answered before the log with what only the log may say: %v", a.GetSession(), a.GetSequence(), a)
	}
}

// keepAlive says whether a sequence of a session was used for a keep-alive and nothing else.
func (c *ReplyChecker) keepAlive(a *dlmv1.Answer) bool {
	s, only := c.Log.Session(a.GetSession()), false
	if s == nil {
		return false
	}
	for instance := s.Instance; instance > 0; instance-- {
		if x := c.Out[RequestID{Session: s.ID, Instance: instance, Sequence: a.GetSequence()}]; x != nil {
			if !x.lives {
				return false
			}
			only = true
		}
	}
	return only
}

// isClose reports whether a response is to a close by the session's current instance.
func (c *ReplyChecker) isClose(a *dlmv1.Answer) bool {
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
func (c *ReplyChecker) Ended(k CallStart, a *dlmv1.Answer) {
	if a.GetIndex() == 0 {
		return
	}
	c.w.Checked("G6 order")
	before := a.GetIndex() <= k.Acked
	if a.GetReason() == dlmv1.Reason_REASON_INSTANCE_FENCED {
		before = a.GetIndex() < k.Acked // may be said from applied state
	}
	if before && k.Op.GetRelease() != nil {
		before = !c.sentBefore(a, k.Made) // the engine was giving it back already, and the call has joined
	}
	if before {
		c.w.Fail("G6", "a call took effect at position %d, though position %d had been answered before it was made: %v", a.GetIndex(), k.Acked, a)
	}
}

// sentBefore says whether the request that is answered went out before a time.
func (c *ReplyChecker) sentBefore(a *dlmv1.Answer, at time.Duration) bool {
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

// told: two kinds of answers need not lie in the log as they are. The result of a sequence that was cancelled before it
// came is a part of the cancel's; and that an instance was fenced off is never undone, so a server may say it from
// applied state.
func (l *LogChecker) told(a *dlmv1.Answer) bool {
	s := l.Session(a.GetSession())
	if s == nil {
		return false
	}
	switch a.GetReason() {
	case dlmv1.Reason_REASON_CANCELLED:
		slot := s.slot(a.GetSequence())
		return slot == nil && s.Instance > 1 || slot != nil && slot.cancelledAt == a.GetIndex()
	case dlmv1.Reason_REASON_DENIED:
		return l.Rights.Version > 0 && s.who != "" // to somebody else, who is told before the log
	case dlmv1.Reason_REASON_INSTANCE_FENCED:
		for _, t := range s.takeovers {
			if t.instance == a.GetInstance() && t.index <= a.GetIndex() {
				return true
			}
		}
	}
	return false
}

package check

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Reporter receives the checkers' results: the simulator, or a test.
type Reporter interface {
	Fail(number, format string, args ...any)
	Checked(number string)
}

// wire knows what clients have sent.
type wire interface {
	// sent says when the request was first sent, and the digest of its operation then.
	sent(r *dlmv1.Request) (at time.Duration, op uint64, ok bool)
}

// LogChecker is the reference model of the lock table. It recomputes from the log what each
// response must be, and so checks G1, G3, G4, G5, G7, G8, G9, G10 and L3, entry by entry. It takes
// nothing from core but the outputs that it judges.
type LogChecker struct {
	w     Reporter
	wire  wire
	rates uint64 // by how much the rates of two clocks differ at most, in millionths

	Index       uint64 // of the newest entry
	version     uint64 // of its batch; what is decided differently in version 1 asks for it (see core.Version2)
	Now         uint64
	date        uint64 // the leader's wall clock
	trueNow     time.Duration
	LastToken   uint64
	LastSession uint64
	limits      *dlmv1.Limits
	Rights      logRights
	Sessions    []*LogSession
	Locks       []*logLock
	Files       []*logFile
	history     []*endedHold
	RevokedNow  map[uint64]unblocked     // by token
	ExpiredAt   map[uint64]time.Duration // when time alone ended a token's hold
	Expired     []uint64                 // sessions, in order
	opens       map[string]*dlmv1.Answer
	openOps     map[string]uint64 // digest of the open
	entries     map[uint64]uint64 // hash of each entry and its outputs
	answers     map[uint64][]*dlmv1.Answer
	waitsEnded  []endedWait // by other than a grant, in the present entry
	Drain       drainWatch
	written     map[string]uint64 // where bytes were appended, by how they begin
}

// NewLogChecker returns the model of a cluster that starts with these limits. rates is the real
// maximum drift between any two clocks, in parts per million, whatever the limits say.
func NewLogChecker(w Reporter, wire wire, limits *dlmv1.Limits, rates uint64) *LogChecker {
	return &LogChecker{
		w: w, wire: wire, rates: rates, limits: limits, RevokedNow: map[uint64]unblocked{}, ExpiredAt: map[uint64]time.Duration{},
		opens: map[string]*dlmv1.Answer{}, openOps: map[string]uint64{},
		entries: map[uint64]uint64{}, answers: map[uint64][]*dlmv1.Answer{},
	}
}

// Entry takes one applied entry, whose hash covers its outputs.
func (l *LogChecker) Entry(trueNow time.Duration, index, stamp, hash uint64, reqs []*dlmv1.Request, out core.Output) {
	if index <= l.Index {
		l.w.Checked("G5")
		if l.entries[index] != hash {
			l.w.Fail("G5", "log position %d was applied again and brought about something else", index)
		}
		return
	}
	l.Index, l.trueNow, l.version = index, trueNow, out.Version
	l.entries[index] = hash
	l.answers[index] = out.Answers
	if stamp < l.Now {
		l.w.Fail("G9", "position %d is stamped %d, after %d: cluster time went back", index, stamp, l.Now)
	}
	l.Now = max(l.Now, stamp)
	l.date = out.UnixMillis
	l.beginStep()
	l.due(trueNow)

	answers := l.dueAnswers(out.Answers)
	for i, r := range reqs {
		if l.Rights.caller = ""; len(out.Callers) > 0 {
			l.Rights.caller = out.Callers[i]
		}
		n := l.placeOfAnswer(answers, out.Notices, r)
		if n < 0 {
			l.request(r, nil)
			continue
		}
		// What a request brings about for others is answered before it is.
		applied := false
		for _, a := range answers[:n] {
			if !applied && !l.possible(a) {
				applied = true
				l.request(r, answers[n])
			}
			l.other(a)
		}
		if !applied {
			l.request(r, answers[n])
		}
		answers = answers[n+1:]
	}
	for _, a := range answers {
		l.other(a)
	}
	for _, n := range out.Notices {
		l.notice(n)
	}
	for _, a := range l.waitsEnded {
		l.rightlyEnded(a, reqs)
	}
	l.waitsEnded = l.waitsEnded[:0]
	l.settled()
	l.entitled(reqs)
}

// dueAnswers takes the answers of what time alone has brought about, before the first request, and returns the others. A
// grant among them was possible at once; one that only a request makes possible was not.
func (l *LogChecker) dueAnswers(answers []*dlmv1.Answer) []*dlmv1.Answer {
	for i, a := range answers {
		k, w, _ := l.waiting(a)
		if w == nil {
			return answers[i:]
		}
		due := w.gone || w.replaces != 0 && k.Hold(w.replaces) == nil
		switch a.GetReason() {
		case dlmv1.Reason_REASON_OK:
			due = l.possible(a)
		case dlmv1.Reason_REASON_WAIT_TIMEOUT, dlmv1.Reason_REASON_SESSION_EXPIRED:
			due = true
		}
		if !due {
			return answers[i:]
		}
		l.other(a)
	}
	return nil
}

// placeOfAnswer is the place of the request's own answer among those that follow; -1: it waits.
func (l *LogChecker) placeOfAnswer(answers []*dlmv1.Answer, notices []*dlmv1.Notice, r *dlmv1.Request) int {
	n := OwnAnswer(answers, r)
	if n < 0 || IsQueued(notices, r) {
		return -1
	}
	if s := l.Session(r.GetSession()); s != nil {
		if slot := s.slot(r.GetSequence()); slot != nil && slot.waits() {
			switch answers[n].GetReason() {
			case dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_INSTANCE_FENCED, dlmv1.Reason_REASON_SEQUENCE_REUSED:
			default:
				return -1 // a later request of the entry ends the wait: not this copy's own answer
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

// idempotencyKey is what identifies an open or an attach.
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
		if n.GetKind() == dlmv1.Notice_KIND_QUEUED && n.GetSession() == r.GetSession() && n.GetSequence() == r.GetSequence() {
			return true
		}
	}
	return false
}

// refusals are answers that are not the result of their request: it has no effect, and they need not be equal.
func refusal(a *dlmv1.Answer) bool {
	switch a.GetReason() {
	case dlmv1.Reason_REASON_TOO_OLD, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_NO_SESSION,
		dlmv1.Reason_REASON_SESSION_ENDED, dlmv1.Reason_REASON_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_CLOSED,
		dlmv1.Reason_REASON_SESSION_REVOKED, dlmv1.Reason_REASON_INSTANCE_FENCED:
		return true
	}
	return a.GetIndex() == 0
}

// request takes a request and its own answer; nil = it waits.
func (l *LogChecker) request(r *dlmv1.Request, a *dlmv1.Answer) {
	l.beginStep()
	at, op, ok := l.wire.sent(r)
	l.w.Checked("G4 sent")
	if !ok || op != HashOp(r) {
		l.w.Fail("G4", "position %d: request (%d, %d) is in the log, and nobody has sent it: %v", l.Index, r.GetSession(), r.GetSequence(), r)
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
		l.gone(s, r, a)
		return
	}
	if l.strange(s) {
		l.stranger(s, r, a)
		return
	}
	if slot := s.slot(r.GetSequence()); slot != nil {
		l.duplicate(r, a, slot)
		return
	}
	if !l.fresh(s, r, a) {
		return
	}
	slot := &logSlot{sequence: r.GetSequence(), digest: HashOp(r), answer: a}
	s.take(r, slot, l.version)
	if !s.Revoked {
		l.renewed(s, at)
	}
	if named(s.who) == named(l.Rights.caller) {
		l.proven(s)
	}
	want := l.expect(s, r)
	if a == nil {
		if want != mustWait {
			number := "G6"
			if want == dlmv1.Reason_REASON_LIMIT || want == dlmv1.Reason_REASON_INVALID {
				number = "G10"
			}
			l.w.Fail(number, "position %d: (%d, %d) waits, by the log before it the answer is %v", l.Index, s.ID, r.GetSequence(), want)
		}
		l.enqueue(s, r)
		return
	}
	l.effect(s, r, a)
	l.judge(s, r, a, want)
}

// fresh says whether a request whose sequence the log has not seen takes its place in it; otherwise its refusal is judged.
func (l *LogChecker) fresh(s *LogSession, r *dlmv1.Request, a *dlmv1.Answer) bool {
	_, closes := r.GetOp().(*dlmv1.Request_Close)
	_, cancels := r.GetOp().(*dlmv1.Request_Cancel)
	old := a.GetReason() == dlmv1.Reason_REASON_TOO_OLD
	switch {
	case s.passedOver(r.GetSequence()):
		l.w.Checked("G4 passed over")
		if !old {
			l.w.Fail("G4", "position %d: (%d, %d) is awaited no longer and is not refused as too old: %v", l.Index, s.ID, r.GetSequence(), a)
		}
		return false
	case s.Revoked && !closes:
		if a == nil || a.GetReason() != dlmv1.Reason_REASON_SESSION_REVOKED {
			l.w.Fail("G8", "position %d: request (%d, %d) of a revoked session got through: %v", l.Index, s.ID, r.GetSequence(), a)
		}
		return false
	case a == nil || !refusal(a):
		return true
	case old && cancels:
		return true // its result: the acquire is too old
	case a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL:
		return false
	case s.Revoked && a.GetReason() == dlmv1.Reason_REASON_SESSION_REVOKED:
		return false
	}
	number := "G6"
	if a.GetReason() == dlmv1.Reason_REASON_SESSION_EXPIRED {
		number = "G9"
	}
	l.w.Fail(number, "position %d: request (%d, %d) is refused with %v; its session lives and its sequence is new", l.Index, s.ID, r.GetSequence(), a.GetReason())
	return false
}

// gone judges the answer to a session or an instance that is no more.
func (l *LogChecker) gone(s *LogSession, r *dlmv1.Request, a *dlmv1.Answer) {
	l.w.Checked("G8")
	want := dlmv1.Reason_REASON_INSTANCE_FENCED
	switch {
	case s == nil:
		want = dlmv1.Reason_REASON_NO_SESSION
	case s.Ended:
		want = s.why
	}
	switch {
	case a == nil || !refusal(a):
		l.w.Fail("G8", "position %d: request (%d, %d) of a session or instance that is no more got through", l.Index, r.GetSession(), r.GetSequence())
	case a.GetReason() != want:
		number := "G8"
		if a.GetReason() == dlmv1.Reason_REASON_SESSION_EXPIRED {
			number = "G9"
		}
		l.w.Fail(number, "position %d: request (%d, %d) is told %v, and the truth is %v", l.Index, r.GetSession(), r.GetSequence(), a.GetReason(), want)
	}
}

func (l *LogChecker) duplicate(r *dlmv1.Request, a *dlmv1.Answer, slot *logSlot) {
	l.w.Checked("G4")
	reason := a.GetReason()
	switch {
	case a == nil:
		if !slot.waits() {
			l.w.Fail("G4", "position %d: (%d, %d) has an answer and now waits", l.Index, r.GetSession(), r.GetSequence())
		}
	case slot.forgettable && l.heldBy(r, slot) != nil && !proto.Equal(a, slot.answer):
		// Forgotten, and yet in force: it is said anew.
		l.w.Checked("G8 said anew")
		l.checkListedSlots(GrantsOf(r.GetAcquire(), a))
		if h := l.heldBy(r, slot); reason != dlmv1.Reason_REASON_OK || !names(a, h) {
			l.w.Fail("G8", "position %d: (%d, %d) asks again for a lock that it holds under token %d, and is answered %v", l.Index, r.GetSession(), r.GetSequence(), h.Token, a)
		}
	case reason == dlmv1.Reason_REASON_TOO_OLD && !proto.Equal(a, slot.answer): // not its own result: a cancel's may be that
		if !slot.forgettable || slot.waits() {
			l.w.Fail("G4", "position %d: (%d, %d) is awaited and was forgotten", l.Index, r.GetSession(), r.GetSequence())
		}
	case reason == dlmv1.Reason_REASON_SEQUENCE_REUSED:
		if slot.digest == HashOp(r) {
			l.w.Fail("G4", "position %d: (%d, %d) is the same request and said to be another", l.Index, r.GetSession(), r.GetSequence())
		}
	case slot.cancelledAt != 0 && slot.answer == nil:
		// The first copy that comes after its cancel: it takes no effect and renews nothing.
		l.w.Checked("G8 cancel")
		if reason != dlmv1.Reason_REASON_CANCELLED || a.GetIndex() != slot.cancelledAt {
			l.w.Fail("G8", "position %d: (%d, %d) was cancelled before it came, and is answered %v", l.Index, r.GetSession(), r.GetSequence(), a)
		}
		slot.answer, slot.digest = a, HashOp(r)
	case slot.answer == nil || !proto.Equal(a, slot.answer):
		l.w.Fail("G4", "position %d: a duplicate of (%d, %d) got another answer: %v, first %v", l.Index, r.GetSession(), r.GetSequence(), a, slot.answer)
	}
}

// heldBy is the hold that the acquire of the slot was granted, if it still is one and the request asks for the same.
func (l *LogChecker) heldBy(r *dlmv1.Request, slot *logSlot) *logHold {
	if r.GetAcquire() == nil || slot.digest != HashOp(r) || slot.answer.GetToken() == 0 {
		return nil
	}
	for _, x := range GrantsOf(r.GetAcquire(), slot.answer) {
		if h := l.Lock(x.GetLock()).Hold(x.GetToken()); h != nil && !h.Revoked && h.Session == r.GetSession() && h.sequence == r.GetSequence() {
			return h
		}
	}
	return nil
}

func (l *LogChecker) open(r *dlmv1.Request, op *dlmv1.Open, a *dlmv1.Answer, at time.Duration) {
	key := string(op.GetKey())
	if first := l.opens[key]; first != nil && !l.Session(first.GetSession()).Ended && l.wellFormed(r) {
		l.w.Checked("G4")
		switch {
		case a.GetReason() == dlmv1.Reason_REASON_SEQUENCE_REUSED && l.openOps[key] != HashOp(r):
		case !proto.Equal(first, a):
			l.w.Fail("G4", "position %d: a duplicate of an open got another answer", l.Index)
		}
		return
	}
	alive := uint64(0)
	for _, s := range l.Sessions {
		alive += bit(!s.Ended)
	}
	want := dlmv1.Reason_REASON_OK
	if !l.wellFormed(r) {
		want = dlmv1.Reason_REASON_INVALID
	} else if !l.mayAsk(r) {
		want = dlmv1.Reason_REASON_DENIED
	} else if l.quotaSpent(l.Rights.caller, "sessions") || alive >= l.limits.GetSessions() {
		want = dlmv1.Reason_REASON_LIMIT
	}
	l.judge(nil, r, a, want)
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		return
	}
	if a.GetSession() <= l.LastSession {
		l.w.Fail("G3", "position %d: session id %d is given after %d: it may have been used", l.Index, a.GetSession(), l.LastSession)
		return
	}
	l.LastSession = a.GetSession()
	ttl := op.GetTtlNanos()
	if ttl == 0 {
		ttl = l.limits.GetDefaultTtlNanos()
	}
	s := &LogSession{ID: a.GetSession(), who: l.Rights.caller, label: op.GetLabel(), TTL: ttl, Deadline: l.Now + ttl, Instance: 1, lastSent: at, born: l.Index, window: max(l.limits.GetWindow(), leastWindow)}
	l.w.Checked("G9")
	if a.GetTtlNanos() != ttl || a.GetSessionDeadline() != s.Deadline || a.GetInstance() != 1 {
		l.w.Fail("G9", "position %d: session %d with a TTL of %d opens at %d and is told: %v", l.Index, s.ID, ttl, l.Now, a)
	}
	l.opens[key], l.openOps[key] = a, HashOp(r)
	l.Sessions = append(l.Sessions, s)
}

func (l *LogChecker) attach(r *dlmv1.Request, op *dlmv1.Attach, a *dlmv1.Answer, at time.Duration) {
	s := l.Session(r.GetSession())
	if l.strange(s) {
		l.stranger(s, r, a)
		return
	}
	if s == nil || s.Ended || s.Revoked {
		if s != nil && !s.Ended && a.GetReason() == dlmv1.Reason_REASON_SESSION_REVOKED {
			return
		}
		l.gone(s, r, a)
		return
	}
	l.w.Checked("G8")
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		if op.GetReplaces() == s.Instance && l.wellFormed(r) {
			l.w.Fail("G8", "position %d: session %d lives, instance %d is to be replaced, and the attach is refused with %v", l.Index, s.ID, s.Instance, a.GetReason())
		}
		return
	}
	l.proven(s)
	if a.GetInstance() != s.Instance {
		if a.GetInstance() != s.Instance+1 || op.GetReplaces() != s.Instance {
			l.w.Fail("G4", "position %d: an attach that replaces instance %d makes instance %d; the current one is %d",
				l.Index, op.GetReplaces(), a.GetInstance(), s.Instance)
		}
		s.takeovers = append(s.takeovers, takeover{a.GetInstance(), l.Index, s.Deadline})
		s.Instance = a.GetInstance()
		l.renewed(s, at)
		s.slots, s.kept, s.gaps = nil, 0, nil
		l.endWaits(s)
	}
	var have, got [][2]uint64
	for _, k := range l.Locks {
		for _, h := range k.Holds {
			if h.Session == s.ID && !h.Revoked {
				have = append(have, [2]uint64{h.Token, h.deadline})
			}
		}
	}
	for _, h := range a.GetHolds() {
		got = append(got, [2]uint64{h.GetToken(), h.GetHoldDeadline()})
	}
	slices.SortFunc(have, func(a, b [2]uint64) int { return cmp.Compare(a[0], b[0]) })
	if !slices.Equal(have, got) {
		l.w.Fail("G8", "position %d: attach to session %d answers the tokens and deadlines %v, it has %v", l.Index, s.ID, got, have)
	}
	l.checkListedSlots(a.GetHolds())
	l.lossesTold(s, a)
	l.leaseTold(s, a, true)
}

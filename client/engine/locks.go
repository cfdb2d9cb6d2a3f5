package engine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// lock is what a session has to do with one name. At most one of asking, held and ending is set. The calls behind it queue here and
// not at the server, which lets a session hold or await a lock only once.
//
//	queue --> asking --grant--> held --unlock, loss--> ending --release answered--> next of the queue
//	            |                                         ^
//	            +--- given up, but granted ---------------+
//
// Except for shared holds: of these the server gives a session several if it is asked to, so that each has a token, a limit and a place
// in the queue of its own. The first has the lock that is in session.locks, each further one a lock beside it.
type lock struct {
	name   string
	asking *request
	held   *hold
	ending uint64 // token whose release is unanswered
	shared bool   // asking, held or ending
	queue  []*call
	first  *lock // of one that is beside it
	more   *more
}

// more is what few locks have, in session.locks.
type more struct {
	beside []*lock
	// lost: losses that came before the grant they are about. Cleared when nothing is asked for any more.
	lost []*dlmv1.Loss
	// changing are those that are to change the mode of a hold.
	changing []*request
	later    []later
}

func (l *lock) busy() bool { return l.asking != nil || l.held != nil || l.ending != 0 }

// all are the lock of session.locks and those beside it.
func (l *lock) all() []*lock {
	if l.first != nil {
		l = l.first
	}
	if l.more == nil || len(l.more.beside) == 0 {
		return []*lock{l}
	}
	return append([]*lock{l}, l.more.beside...)
}

// changes says whether the mode of one of its holds is to change.
func (l *lock) changes() bool {
	m := l.all()[0].more
	return m != nil && len(m.changing) > 0
}

// ended is the one of all whose hold under this token was lost or given back; l itself if none is.
func (l *lock) ended(token uint64) *lock {
	for _, o := range l.all() {
		if o.ending == token {
			return o
		}
	}
	return l
}

func (l *lock) alone() bool { return l.first == nil && (l.more == nil || len(l.more.beside) == 0) }

func (l *lock) asks() bool {
	return slices.ContainsFunc(l.all(), func(o *lock) bool { return o.asking != nil })
}

// wants says whether the application has the lock, waits for it, or has yet to confirm that it lost it. If not, the session is busy with
// it only until the server knows that it was given up.
func (s *session) wants(l *lock) bool {
	return len(l.queue) > 0 || slices.ContainsFunc(l.all(), func(o *lock) bool {
		return o.held != nil || o.asking != nil && o.asking.call != nil || s.unconfirmed[o.ending]
	})
}

// askable is where an acquire can be asked for now; nil: it has to queue here.
func (s *session) askable(l *lock, a *dlmv1.Acquire) *lock {
	switch {
	case !s.canAsk(l, a):
		return nil
	case !l.busy():
		return l
	}
	return l.another()
}

func (s *session) canAsk(l *lock, a *dlmv1.Acquire) bool {
	switch {
	case l.changes():
		return false // the session may have it in another mode, or still have what it has given back
	case !l.busy() && l.alone():
		return true
	case a.GetMode() != dlmv1.Mode_MODE_SHARED || s.e.singleAcquires:
		return false
	}
	// Any of the holds may have been upgraded. And whoever revoked the lock waits for all of it.
	return !slices.ContainsFunc(l.all(), func(o *lock) bool { return o.busy() && !o.shared || s.unconfirmed[o.ending] })
}

// another is a lock beside the first.
func (l *lock) another() *lock {
	if l.more == nil {
		l.more = &more{}
	}
	b := &lock{name: l.name, first: l}
	l.more.beside = append(l.more.beside, b)
	return b
}

// hold is a live hold. It ends locally with Session.leaseEnd, or earlier by its hold limit.
type hold struct {
	s     *session
	lock  *lock
	token uint64
	// deadline of the hold limit, 0 = none, as the answer at log position index said.
	deadline, index uint64
	// limit that it was acquired with; not known after a takeover if there is a deadline.
	limit      uint64
	limitKnown bool
	delayed    bool   // it has a lock-delay, or was taken over and may have one
	forfeited  bool   // it expired here, and must end on the server as a loss too (forfeit.go)
	others     int32  // users that it has beside the first one
	guards     int32  // see Engine.Guard
	otherToken uint64 // that a change of mode has left to it after its loss, while it is guarded
	// caps: renewals whose answer is not known may have set a new limit, which may be shorter.
	caps  []renewCap
	timer timer
}

type renewCap struct {
	request *request
	end     time.Duration
}

// end is the local time at which the hold limit may have passed.
func (h *hold) end(e *Engine) time.Duration {
	end := time.Duration(farAway)
	if h.deadline != 0 {
		end = e.mark.local(h.deadline, e.driftPPM)
	}
	for _, c := range h.caps {
		end = min(end, c.end)
	}
	return end
}

func (h *hold) leaseEnd() time.Duration { return min(h.s.leaseEnd(), h.end(h.s.e)) }

func (h *hold) arm(e *Engine) {
	if h.deadline != 0 || len(h.caps) > 0 {
		e.timers.arm(&h.timer, h, h.end(e))
	} else {
		e.timers.disarm(&h.timer)
	}
}

func (h *hold) expire(e *Engine, now time.Duration, _ *timer) {
	if now < h.end(e) {
		h.arm(e) // a later mark of cluster time has moved it on
		return
	}
	why := lossError(ErrHoldLimit, "")
	h.forfeited = h.delayed
	if h.guards > 0 || !h.delayed {
		h.s.loseHold(h, why, h.guards > 0)
	} else {
		h.s.dropHold(h, why)
		h.lock.ending = h.token
		h.s.forfeit(h.lock.name, h.lock, h.token, nil)
	}
}

// beforeFirstSend guards a hold against its own renewals: from now on the server may know another limit than we do.
func (s *session) beforeFirstSend(now time.Duration, r *request) {
	renew := r.op.GetRenew()
	h := s.holds[renew.GetToken()]
	if renew == nil || h == nil || h.lock.name != renew.GetLock() {
		return
	}
	limit := renew.GetHoldLimitNanos()
	if limit == 0 {
		limit = h.limit
	}
	if limit == 0 {
		return // no limit before, none after
	}
	h.caps = append(h.caps, renewCap{r, now + shorten(limit, s.e.driftPPM)})
	if len(h.caps) > maxCaps { // many renewals were given up: the two oldest become one
		h.caps[1].end = min(h.caps[0].end, h.caps[1].end)
		h.caps[1].request = nil
		h.caps = slices.Delete(h.caps, 0, 1)
	}
	h.arm(s.e)
}

const maxCaps = 64

// renewed takes the answer of a renewal.
func (h *hold) renewed(e *Engine, r *request, a *dlmv1.Answer) {
	if r.op.GetRenew() == nil {
		return
	}
	h.caps = slices.DeleteFunc(h.caps, func(c renewCap) bool { return c.request == r })
	if a.GetReason() == dlmv1.Reason_REASON_OK {
		switch d := a.GetHoldDeadline(); {
		case a.GetIndex() > h.index:
			h.deadline, h.index = d, a.GetIndex()
		case a.GetIndex() == h.index && d != 0 && (h.deadline == 0 || d < h.deadline):
			h.deadline = d // logged in the same entry, in an order that is not known here: the shorter one is safe
		}
	}
	h.arm(e)
}

// fenceOf is the hold that an operation is fenced by.
func fenceOf(op *dlmv1.Request) (lock string, token uint64) {
	switch o := op.GetOp().(type) {
	case *dlmv1.Request_Renew:
		return o.Renew.GetLock(), o.Renew.GetToken()
	case *dlmv1.Request_SetValue:
		return o.SetValue.GetLock(), o.SetValue.GetToken()
	case *dlmv1.Request_Append:
		return o.Append.GetLock(), o.Append.GetToken()
	case *dlmv1.Request_Delete:
		return o.Delete.GetLock(), o.Delete.GetToken()
	}
	return "", 0
}

// ---------------------------------------------------------------------------------------------------------------------
// Asking

func (s *session) lockOf(name string) *lock {
	l := s.locks[name]
	if l == nil {
		l = &lock{name: name}
		s.locks[name] = l
	}
	return l
}

// startNext starts the calls of the local queue that can be asked for now that something has ended, and forgets locks of no interest.
func (s *session) startNext(now time.Duration, l *lock) {
	if l.held != nil {
		s.reenterQueued(l)
	}
	if l.busy() {
		return
	}
	if first := l.first; first != nil {
		first.more.beside = slices.DeleteFunc(first.more.beside, func(o *lock) bool { return o == l })
		l = first
	}
	s.startQueue(now, l)
}

func (s *session) startQueue(now time.Duration, l *lock) {
	for len(l.queue) > 0 {
		c := l.queue[0]
		if len(c.acquire.GetAlso()) > 0 {
			if !s.askAll(now, c) {
				return
			}
			continue
		}
		at := s.askable(l, c.acquire)
		if at == nil {
			return
		}
		l.queue = slices.Delete(l.queue, 0, 1)
		s.ask(now, at, c)
	}
	if !l.busy() && l.alone() && !l.changes() && s.locks[l.name] == l { // what ended late may be of one that was forgotten, and the lock is wanted anew
		delete(s.locks, l.name)
	}
}

func (s *session) ask(now time.Duration, l *lock, c *call) {
	s.e.timers.disarm(&c.wait)
	m := &acquireMessage{request: request{kind: kindAcquire, class: classOrdinary, own: true, s: s, call: c, lock: l}}
	m.op.Acquire = l.acquire(c.acquire, now-c.since)
	m.message.Op = &m.op
	r := &m.request
	r.op = &m.message
	l.cross()
	l.asking, c.req, l.shared = r, r, c.acquire.GetMode() == dlmv1.Mode_MODE_SHARED
	s.e.start(r)
}

// acquireMessage and releaseMessage are a request and the message that it is first sent as, in one piece: allocating is a good part of what
// a lock costs a client.
type acquireMessage struct {
	request
	message dlmv1.Request
	op      dlmv1.Request_Acquire
}

type releaseMessage struct {
	request
	message dlmv1.Request
	op      dlmv1.Request_Release
	release dlmv1.Release
}

// acquire is what the server is asked for a call. The wait timeout is shortened by what was waited here already, but never to 0, which
// would be a try.
func (l *lock) acquire(a *dlmv1.Acquire, waited time.Duration) *dlmv1.Acquire {
	several := a.GetReplaces() == 0 && (!l.alone() || len(a.GetAlso()) > 0 && a.GetMode() == dlmv1.Mode_MODE_SHARED)
	if !several && (a.GetWaitNanos() == 0 || waited <= 0) {
		return a
	}
	own := copyOf(a)
	own.Several = several
	if a.GetWaitNanos() > 0 && waited > 0 {
		left := uint64(1)
		if a.GetWaitNanos() > uint64(waited) {
			left = a.GetWaitNanos() - uint64(waited)
		}
		own.WaitNanos = &left
	}
	return own
}

// copyOf is an acquire that the engine may change.
func copyOf(a *dlmv1.Acquire) *dlmv1.Acquire {
	return &dlmv1.Acquire{
		Lock: a.GetLock(), Mode: a.GetMode(), WaitNanos: a.WaitNanos, HoldLimitNanos: a.GetHoldLimitNanos(),
		LockDelayNanos: a.GetLockDelayNanos(), Value: a.GetValue(), Several: a.GetSeveral(), Permits: a.GetPermits(), Weight: a.GetWeight(),
		Also: a.GetAlso(), Replaces: a.GetReplaces(),
	}
}

// onAcquired takes the result of an acquire, from its own answer.
func (s *session) onAcquired(now time.Duration, r *request, a *dlmv1.Answer) {
	if r.replaces != nil {
		s.onChanged(r, a)
		return
	}
	l := r.lock
	if r.cancel != nil {
		s.remove(r.cancel) // it has nothing left to cancel
	}
	if r.locks != nil {
		s.onAllAcquired(now, r, a)
		return
	}
	lost := l.answered()
	token := a.GetToken()
	done := Completion{Session: s.id, Answer: a, Err: answerError(a)}
	switch {
	case a.GetReason() == dlmv1.Reason_REASON_OK && r.call == nil:
		s.giveBack(l, token)
	case a.GetReason() == dlmv1.Reason_REASON_OK:
		if i := slices.IndexFunc(lost, func(x *dlmv1.Loss) bool { return x.GetToken() == token }); i >= 0 {
			done.Err = lossError(&Error{Reason: lost[i].GetReason(), Detail: lost[i].GetWhy(), Answer: a}, "")
			s.giveBack(l, token)
			break
		}
		h := s.newHold(l, token, a.GetHoldDeadline(), a.GetIndex())
		h.acquiredBy(r.op.GetAcquire())
		done.LeaseEnd = h.leaseEnd()
	case r.overtaken(a) && s.tryWouldWait(r):
		done.Err = errOwn()
	case r.overtaken(a):
		s.again(l, r.call)
		s.startNext(now, l)
		return
	case a.GetReason() == dlmv1.Reason_REASON_ALREADY_HELD && r.call != nil && token != 0 && s.holds[token] == nil:
		// A hold that nobody here knows of: away with it, and again.
		s.giveBack(l, token)
		s.again(l, r.call)
		return
	case a.GetReason() == dlmv1.Reason_REASON_UNSUPPORTED && r.op.GetAcquire().GetSeveral() && r.call != nil:
		s.e.singleAcquires = true // an older server: one after the other, then
		if !isTry(r.call.acquire) {
			s.again(l, r.call)
			s.startNext(now, l)
			return
		}
		done.Err = errOwn()
	}
	s.e.complete(r.call, done)
	s.startNext(now, l)
}

// again puts a call back to where it waits for its turn.
func (s *session) again(l *lock, c *call) {
	first := l.all()[0]
	c.req = nil
	first.queue = slices.Insert(first.queue, 0, c)
	if c.acquire.GetWaitNanos() > 0 {
		c.armWait(s.e)
	}
}

// isTry: the acquire does not queue.
func isTry(a *dlmv1.Acquire) bool { return a.WaitNanos != nil && a.GetWaitNanos() == 0 }

func errOwn() error {
	return &Error{Reason: dlmv1.Reason_REASON_NOT_ACQUIRED, Detail: "this session already holds the lock or is waiting for it"}
}

// answered: the acquire has come to its end. It returns the losses that may be of its grant.
func (l *lock) answered() (lost []*dlmv1.Loss) {
	l.asking = nil
	if m := l.all()[0].more; m != nil {
		lost = m.lost
		if len(lost) > 0 && !l.asks() {
			m.lost = nil
		}
	}
	return lost
}

func (s *session) newHold(l *lock, token, deadline, index uint64) *hold {
	if l.busy() || s.err != nil {
		panic(broken("session %d, over by %v, gets token %d of the lock %q, which is busy: %v", s.id, s.err, token, l.name, l.busy()))
	}
	h := &hold{s: s, lock: l, token: token, deadline: deadline, index: index}
	l.held = h
	s.holds[token] = h
	h.arm(s.e)
	return h
}

// acquiredBy records the terms of the acquire that was granted.
func (h *hold) acquiredBy(a *dlmv1.Acquire) {
	h.limit, h.limitKnown, h.delayed = a.GetHoldLimitNanos(), true, a.GetLockDelayNanos() > 0
}

// adopt takes over a hold of the former instance.
func (s *session) adopt(x *dlmv1.Hold) {
	l := s.lockOf(x.GetLock())
	if l.busy() { // a shared one, beside others
		l = l.another()
	}
	l.shared = x.GetMode() == dlmv1.Mode_MODE_SHARED
	h := s.newHold(l, x.GetToken(), x.GetHoldDeadline(), 0)
	h.limitKnown, h.delayed = x.GetHoldDeadline() == 0, true
}

// giveUpAcquire: nobody wants the lock any more. What was never sent is forgotten; what was is cancelled, and given back
// if it was granted (G8). The acquire itself is not sent again, but stays awaited until its fate is known.
func (s *session) giveUpAcquire(now time.Duration, r *request) {
	r.call = nil
	if r.state == stateDone { // a change whose answer has come
		return
	}
	if !r.sent {
		s.remove(r)
		if r.replaces != nil {
			s.changeOver(r)
			return
		}
		for _, l := range r.about() {
			l.asking = nil
		}
		for _, l := range r.about() {
			s.startNext(now, l)
		}
		return
	}
	s.e.timers.disarm(&r.timer)
	r.state = stateSent
	r.cancel = &request{kind: kindCancel, class: classGiveBack, target: r, op: &dlmv1.Request{
		Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: r.sequence}},
	}}
	s.submit(r.cancel)
}

// onCancelled takes the result of an acquire that was given up, from the answer of its cancel.
func (s *session) onCancelled(now time.Duration, r *request, a *dlmv1.Answer) {
	acquire := r.target
	if acquire.state == stateDone {
		return
	}
	l := acquire.lock
	s.remove(acquire)
	ok := a.GetReason() == dlmv1.Reason_REASON_OK && a.GetCancelled() == dlmv1.Reason_REASON_OK
	if acquire.replaces != nil {
		if ok && len(a.GetHolds()) == 1 {
			s.e.changed = append(s.e.changed, changed{acquire, a.GetHolds()[0], a})
		} else {
			s.changeOver(acquire)
		}
		return
	}
	if acquire.locks != nil {
		for _, l := range acquire.locks {
			l.answered()
		}
		if ok {
			s.giveAllBack(acquire.locks, a.GetHolds())
		}
		for _, l := range acquire.locks {
			s.startNext(now, l)
		}
		return
	}
	l.answered()
	if ok {
		s.giveBack(l, a.GetToken())
	}
	s.startNext(now, l)
}

// ---------------------------------------------------------------------------------------------------------------------
// Giving back

// giveBack releases a token that nobody here holds; the lock's next call waits for it.
func (s *session) giveBack(l *lock, token uint64) {
	l.ending = token
	if s.releases[token] == nil {
		s.release(l.name, l, token, 0, nil)
	} else {
		s.releases[token].lock = l
	}
}

// release sends a Release until it is answered or the session is gone; l is what the session has to do with the name, nil if nothing.
// to is who shall have the lock next; 0 = whose turn it is.
func (s *session) release(name string, l *lock, token, to uint64, c *call) {
	m := &releaseMessage{request: request{kind: kindRelease, class: classGiveBack, own: true, call: c, token: token, lock: l}}
	m.release.Lock, m.release.Token, m.release.To = name, token, to
	m.op.Release = &m.release
	m.message.Op = &m.op
	r := &m.request
	r.op = &m.message
	if c != nil {
		c.req = r
	}
	s.releases[token] = r
	s.submit(r)
}

// endHold stops saying "held", then tells the server. why: the hold was lost; nil: it is given back.
func (s *session) endHold(h *hold, why error) {
	s.dropHold(h, why)
	s.giveBack(h.lock, h.token)
}

// revoked ends a hold that an operator took away. The release that confirms it is the application's to send if it asked
// for that.
func (s *session) revoked(h *hold, why error) {
	s.loseHold(h, why, s.byHand || h.guards > 0)
}

// loseHold ends a hold that the server may still keep. While it is in use, it is not released.
func (s *session) loseHold(h *hold, why error, inUse bool) {
	if !inUse {
		s.endHold(h, why)
		return
	}
	s.dropHold(h, why)
	h.lock.ending = h.token
	s.unconfirmed[h.token] = true
	if h.forfeited {
		s.toForfeit[h.token] = h.lock
	}
	if h.others > 0 {
		s.confirming[h.token] = int(h.others)
	}
}

func (s *session) dropHold(h *hold, why error) {
	s.e.timers.disarm(&h.timer)
	delete(s.holds, h.token)
	h.lock.held = nil
	if why != nil {
		s.e.event(Event{Kind: EventLockLost, Session: s.id, Lock: h.lock.name, Token: h.token, Err: why})
	}
}

func (s *session) onReleased(now time.Duration, r *request, a *dlmv1.Answer) {
	if r.forfeits() {
		s.onForfeited(now, r, a)
		return
	}
	if s.releases[r.token] == r {
		delete(s.releases, r.token)
	}
	if h := s.changingFrom(r.lock, r.token); h != nil && r.call != nil && a.GetReason() == dlmv1.Reason_REASON_STALE_TOKEN {
		h.lock.postpone(later{hold: h, request: r, answer: a})
	} else {
		s.e.complete(r.call, Completion{Session: s.id, Answer: a, Err: answerError(a)})
	}
	if r.lock == nil || r.token == 0 {
		return
	}
	// A hold may have been given back in two places: where it was, and where another acquire was told of it.
	for _, l := range r.lock.all() {
		if l.ending == r.token {
			l.ending = 0
			s.startNext(now, l)
		}
	}
}

// takeLosses ends holds that the server says are lost, and confirms with a release. sure: the list is part of an answer;
// a notice may be old or repeated.
func (s *session) takeLosses(losses []*dlmv1.Loss, sure bool) {
	for _, x := range losses {
		if s.adopting != nil {
			s.adopting.lost[x.GetToken()] = true
		}
		l := s.locks[x.GetLock()]
		h := s.holds[x.GetToken()]
		if h == nil {
			h = s.changedUnheard(l, x.GetToken())
		}
		switch {
		case h != nil:
			why := lossError(&Error{Reason: x.GetReason(), Detail: x.GetWhy()}, "")
			if x.GetReason() == dlmv1.Reason_REASON_LOCK_REVOKED {
				s.revoked(h, why)
			} else {
				s.endHold(h, why)
			}
		case s.unconfirmed[x.GetToken()]: // the application knows
		case s.releases[x.GetToken()] != nil: // said already
		case l != nil && l.asks():
			l.expectLoss(x) // its grant may be still to come
			s.release(x.GetLock(), l, x.GetToken(), 0, nil)
		case sure:
			s.release(x.GetLock(), l, x.GetToken(), 0, nil)
		}
	}
}

// expectLoss remembers that a token is no good whose grant has not arrived.
func (l *lock) expectLoss(x *dlmv1.Loss) {
	if l.more == nil {
		l.more = &more{}
	}
	l.more.lost = append(l.more.lost, x)
	if len(l.more.lost) > maxLost*(1+len(l.more.beside)) {
		l.more.lost = slices.Delete(l.more.lost, 0, 1)
	}
}

// maxLost: of one pending acquire at most one grant can be lost; the rest are old notices.
const maxLost = 16

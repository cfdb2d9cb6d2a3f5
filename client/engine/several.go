package engine

import (
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A Lock call of several locks queues here behind each of its names, as it does at the server: it is asked for when it is first everywhere and
// its session has nothing to do with any of them.

// names are the locks that a call is about.
func names(a *dlmv1.Acquire) []string {
	return append([]string{a.GetLock()}, a.GetAlso()...)
}

func (e *Engine) lockAll(c *call, s *session, a *dlmv1.Acquire) Call {
	size, all := len(a.GetValue()), names(a)
	for i, name := range all {
		if bad := dlmv1.FirstBad("lock", name); bad != "" {
			return e.invalid(c, bad)
		}
		if slices.Contains(all[:i], name) {
			return e.invalid(c, fmt.Sprintf("the lock %q is named twice", name))
		}
		size += len(name)
	}
	if bad := tooLarge(size); bad != "" {
		return e.invalid(c, bad)
	}
	c.acquire = a
	wanted := false
	for _, name := range all {
		l := s.lockOf(name)
		wanted = wanted || s.wants(l)
		l.queue = append(l.queue, c)
	}
	switch {
	case s.askAll(e.now, c):
	case isTry(a) && wanted:
		s.leaveQueue(e.now, c)
		e.complete(c, Completion{Session: s.id, Err: errOwn()})
	case a.GetWaitNanos() > 0:
		c.armWait(e)
	}
	return c.id
}

// askAll asks for all locks of a call, if its turn has come for each.
func (s *session) askAll(now time.Duration, c *call) bool {
	all := names(c.acquire)
	for _, name := range all {
		if l := s.locks[name]; l.queue[0] != c || !s.canAsk(l, c.acquire) {
			return false
		}
	}
	s.e.timers.disarm(&c.wait)
	m := &acquireMessage{request: request{kind: kindAcquire, class: classOrdinary, own: true, s: s, call: c}}
	r := &m.request
	for _, name := range all {
		l := s.locks[name]
		l.queue = slices.Delete(l.queue, 0, 1)
		at := s.askable(l, c.acquire)
		at.cross()
		at.asking, at.shared = r, c.acquire.GetMode() == dlmv1.Mode_MODE_SHARED
		r.locks = append(r.locks, at)
	}
	r.lock, c.req = r.locks[0], r
	m.op.Acquire = r.lock.acquire(c.acquire, now-c.since)
	m.message.Op = &m.op
	r.op = &m.message
	s.e.start(r)
	return true
}

// about are the locks that an acquire is about.
func (r *request) about() []*lock {
	if r.locks == nil {
		return []*lock{r.lock}
	}
	return r.locks
}

// onAllAcquired takes the result of an acquire of several locks.
func (s *session) onAllAcquired(now time.Duration, r *request, a *dlmv1.Answer) {
	var lost []*dlmv1.Loss
	for _, l := range r.locks {
		lost = append(lost, l.answered()...)
	}
	done := Completion{Session: s.id, Answer: a, Err: answerError(a)}
	granted := a.GetReason() == dlmv1.Reason_REASON_OK
	i := slices.IndexFunc(lost, func(x *dlmv1.Loss) bool {
		return slices.ContainsFunc(a.GetHolds(), func(h *dlmv1.Hold) bool { return h.GetToken() == x.GetToken() })
	})
	switch {
	case granted && r.call != nil && i < 0 && len(a.GetHolds()) == len(r.locks):
		done.LeaseEnd = farAway
		for i, x := range a.GetHolds() {
			h := s.newHold(r.locks[i], x.GetToken(), x.GetHoldDeadline(), a.GetIndex())
			h.acquiredBy(r.op.GetAcquire())
			done.LeaseEnd = min(done.LeaseEnd, h.leaseEnd())
		}
	case granted:
		if i >= 0 {
			done.Err = lossError(&Error{Reason: lost[i].GetReason(), Detail: lost[i].GetWhy(), Answer: a}, "")
		} else {
			done.Err = lossError(ErrStaleToken, "one of the locks was lost before the grant arrived")
		}
		s.giveAllBack(r.locks, a.GetHolds())
	case r.overtaken(a) && s.tryWouldWait(r):
		done.Err = errOwn()
	case r.overtaken(a), a.GetReason() == dlmv1.Reason_REASON_ALREADY_HELD && r.call != nil && len(a.GetHolds()) == 1 && s.holds[a.GetToken()] == nil:
		// A hold that nobody here knows of: away with it, and again. But that of a request which overtook this one stays.
		if !r.crossed {
			s.giveAllBack(r.locks, a.GetHolds())
		}
		c := r.call
		c.req = nil
		for _, l := range r.locks {
			first := l.all()[0]
			first.queue = slices.Insert(first.queue, 0, c)
		}
		if c.acquire.GetWaitNanos() > 0 {
			c.armWait(s.e)
		}
		for _, l := range r.locks {
			s.startNext(now, l)
		}
		return
	}
	s.e.complete(r.call, done)
	for _, l := range r.locks {
		s.startNext(now, l)
	}
}

func (s *session) giveAllBack(locks []*lock, holds []*dlmv1.Hold) {
	for _, x := range holds {
		if i := slices.IndexFunc(locks, func(l *lock) bool { return l.name == x.GetLock() }); i >= 0 {
			s.giveBack(locks[i], x.GetToken())
		}
	}
}

package core

import dlmv1 "dlm/api/dlm/v1"

// Abandons returns an Abandon request for each waiting acquire with cancel_with_call, which must be
// cancelled when its RPC ends. No RPC outlives the leader that served it, so a new leader logs these
// requests before anything else.
func (c *Core) Abandons() (all []*dlmv1.Request) {
	for s := range c.sessions.order.All() {
		var last *dlmv1.Abandon
		for w := range s.waits.All() {
			switch {
			case !w.cancelWithCall:
			case last != nil && last.Sequence == w.sequence: // the waiters of a multi-lock acquire are adjacent
				last.Also = append(last.Also, w.lock.name)
			default:
				last = &dlmv1.Abandon{Lock: w.lock.name, Sequence: w.sequence}
				op := &dlmv1.Request_Abandon{Abandon: last}
				all = append(all, &dlmv1.Request{Session: s.id, Instance: s.instance, Op: op})
			}
		}
	}
	return all
}

// abandon cancels an acquire, or releases its holds if it has been granted. The server logs it when
// the call of an acquire with cancel_with_call ends unanswered, because the client will never learn
// the result (G8). An Abandon has no answer, and does not renew the session.
func (c *Core) abandon(r *dlmv1.Request, op *dlmv1.Abandon) {
	s := c.sessions.byID[r.Session]
	if c.before(abandons) || s == nil || s.instance != r.Instance {
		return
	}
	at := s.window.find(op.Sequence)
	if at != nil && at.kind == slotWaiting {
		w := at.waiter
		c.answerWaiter(w, c.reject(s, w.sequence, cancelled()))
		c.dequeue(w, dlmv1.Reason_REASON_CANCELLED)
		return
	}
	for _, name := range append([]string{op.Lock}, op.Also...) {
		l := c.locks.byName[name]
		if l == nil {
			continue
		}
		h := l.grantedBy(s, op.Sequence)
		if h == nil {
			continue
		}
		if at != nil { // a retry of the acquire must not get the grant that is released here
			c.preserveSession(s)
			at.answer = c.reject(s, op.Sequence, cancelled())
		}
		c.holdEvent(EventReleased, h, dlmv1.Reason_REASON_OK, 0)
		c.recordRelease(h, dlmv1.EndedHold_END_RELEASED)
		c.endHold(h, holdReleased)
	}
}

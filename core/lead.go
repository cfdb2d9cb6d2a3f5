package core

import (
	"bytes"

	dlmv1 "dlm/api/dlm/v1"
)

// What leaders need besides a lock: to say something new to those who watch, and to choose who comes next.

func (c *Core) setValueOp(s *session, seq uint64, op *dlmv1.SetValue) *dlmv1.Answer {
	h, f := c.validHold(s, op.Lock, op.Token)
	if h == nil {
		return c.reject(s, seq, f)
	}
	c.preserveHold(h)
	if h.options == nil {
		h.options = c.locks.spareOptions.get()
	}
	h.options.value, h.options.valueChanged = bytes.Clone(op.Value), true
	c.holdEvent(EventRevalued, h, dlmv1.Reason_REASON_OK, 0)
	a := c.reply(s, seq, dlmv1.Reason_REASON_OK)
	a.Token, a.HoldDeadline = h.token, h.deadline()
	return a
}

// handOver ends a hold and lets a session have the lock before those that wait longer. It returns the token that this one got; 0 = it does
// not wait, or cannot have the lock yet.
func (c *Core) handOver(h *hold, to uint64) (token uint64) {
	l, before := h.lock, c.lastToken
	c.dropOnly(h, false)
	if s := c.sessions.byID[to]; s != nil {
		if w := l.waiterOf(s); w != nil && (c.locks.upgrades[l] == nil || c.next(l) == w) && c.grantable(l, w) {
			token = c.grantWaiter(w)
		}
	}
	c.serveSince(l, before)
	return token
}

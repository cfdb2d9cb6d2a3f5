package client

import (
	"context"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// lockReentrant joins the session's hold of the lock if there is one, and otherwise acquires the lock.
func (s *Session) lockReentrant(ctx context.Context, o lockOptions) (lk *Lock, err error) {
	a := o.acquire
	what := describe(fmt.Sprintf("lock %q", a.GetLock()))
	_, err = s.c.do(ctx, &request{what: what, start: func(l *loop, now, deadline time.Duration) engine.Call {
		if s.ended {
			return l.refuse(now, s)
		}
		return l.engine.Reenter(now, deadline, s.id, a)
	}, then: func(l *loop, d engine.Completion) {
		if d.Err != nil {
			return
		}
		if d.Again == 0 {
			l.engine.HoldAtLeast(s.id, d.Answer.GetToken(), o.atLeast)
		}
		lk = l.newHandle(s, a.GetLock(), max(d.Again, d.Answer.GetToken()))
		lk.background = o.background
	}})
	return lk, err
}

// joinHold returns a new Lock on the session's existing hold of name, or nil if there is none.
func (s *Session) joinHold(name string, mode dlmv1.Mode) (lk *Lock, err error) {
	s.c.onLoop(func(l *loop, _ time.Duration) {
		if s.ended {
			return
		}
		token := uint64(0)
		if token, err = l.engine.Join(s.id, name, mode); token != 0 {
			lk = l.newHandle(s, name, token)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("client: lock %q: %w", name, err)
	}
	return lk, nil
}

// newHandle creates and registers a Lock for one more caller of a hold.
func (l *loop) newHandle(s *Session, name string, token uint64) *Lock {
	lk := newLock(s, name, dlmv1.Mode_MODE_EXCLUSIVE)
	lk.shared.Store(l.engine.Shared(s.id, token))
	lk.token.Store(token)
	if s.ended { // it ended within the same engine.Flush
		lk.end(context.Cause(s.ctx))
		return lk
	}
	l.addLock(lk, 0)
	l.refreshLease(lk)
	return lk
}

package client

import (
	"context"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// lockAgain is Lock with Reentrant.
func (s *Session) lockAgain(ctx context.Context, o lockOptions) (lk *Lock, err error) {
	a := o.acquire
	_, err = s.c.do(ctx, &request{what: said(fmt.Sprintf("lock %q", a.GetLock())), start: func(l *loop, now, deadline time.Duration) engine.Call {
		if s.over {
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
		lk = l.user(s, a.GetLock(), max(d.Again, d.Answer.GetToken()))
		lk.background = o.background
	}})
	return lk, err
}

// held is a hold of the session that does for one more of its callers. nil: there is none.
func (s *Session) held(name string, mode dlmv1.Mode) (lk *Lock, err error) {
	s.c.ask(func(l *loop, _ time.Duration) {
		if s.over {
			return
		}
		token := uint64(0)
		if token, err = l.engine.Join(s.id, name, mode); token != 0 {
			lk = l.user(s, name, token)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("client: lock %q: %w", name, err)
	}
	return lk, nil
}

// user is a Lock of its own for one more caller that has a hold.
func (l *loop) user(s *Session, name string, token uint64) *Lock {
	lk := newLock(s, name, dlmv1.Mode_MODE_EXCLUSIVE)
	lk.shared.Store(l.engine.Shared(s.id, token))
	lk.token.Store(token)
	if s.over { // it ended within the same flush
		lk.end(context.Cause(s.ctx))
		return lk
	}
	l.keep(lk, 0)
	l.refresh(lk)
	return lk
}

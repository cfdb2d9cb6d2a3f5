package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// Upgrade makes a shared hold exclusive without letting go: nobody else gets the lock in between. It waits until nobody else shares the lock, as
// long as ctx and Wait allow, and goes before all others that wait. When it returns without an error, Token is a new one.
//
// If two holders want to upgrade at once each would wait for the other: so the second fails with ErrUpgrade. It should Unlock, and Lock again,
// for what it has read may change by then. After an error the hold is as it was, unless Err says that it was lost. Only when ctx has ended the call may
// it still become exclusive: Shared tells, and Downgrade undoes it. Wait and Value are the options that mean something here. An exclusive hold stays
// as it is.
func (lk *Lock) Upgrade(ctx context.Context, opts ...LockOption) error {
	if !lk.Shared() {
		return lk.Err()
	}
	a, _, err := newAcquire(lk.name, opts)
	if err == nil && a.GetMode() == dlmv1.Mode_MODE_SHARED {
		err = fmt.Errorf("client: upgrade %q: %w: an exclusive hold has no permits and is not shared", lk.name, ErrInvalid)
	}
	if err != nil {
		return err
	}
	err = lk.change(ctx, "upgrade", a)
	switch reasonOf(err) {
	case dlmv1.Reason_REASON_ALREADY_HELD: // a Downgrade that was given up has not taken place, or another Upgrade was quicker
		return lk.Err()
	case dlmv1.Reason_REASON_ALREADY_WAITING:
		return fmt.Errorf("%w: another hold of the same session: %w", ErrUpgrade, err)
	}
	return err
}

// Downgrade makes an exclusive hold shared without letting go: nobody changes in between what the lock guards, and others that wait to share
// it join at once. When it returns without an error, Token is a new one. Permits, Weight and Value are the options that mean something here.
//
// From the call on the lock counts as shared: nothing may be done any more that needs it exclusively. A shared hold stays as it is. While others
// have the same hold by Reentrant it fails with ErrAlreadyHeld: they count on having the lock alone.
func (lk *Lock) Downgrade(ctx context.Context, opts ...LockOption) error {
	if lk.Shared() && !lk.unsure.Load() {
		return lk.Err()
	}
	a, _, err := newAcquire(lk.name, opts)
	if err != nil {
		return err
	}
	a.Mode = dlmv1.Mode_MODE_SHARED
	if err = lk.change(ctx, "downgrade", a); reasonOf(err) == dlmv1.Reason_REASON_ALREADY_HELD && lk.Shared() {
		return lk.Err()
	}
	return err
}

// reasonOf is why a server has refused something; 0 if it has not.
func reasonOf(err error) dlmv1.Reason {
	var refused *Error
	errors.As(err, &refused)
	if refused == nil {
		return dlmv1.Reason_REASON_OK
	}
	return refused.Reason
}

func (lk *Lock) change(ctx context.Context, verb string, a *dlmv1.Acquire) error {
	what := said(fmt.Sprintf("%s %q (token %d)", verb, lk.name, lk.Token()))
	_, err := lk.s.c.do(ctx, &request{what: what, start: func(l *loop, now, deadline time.Duration) engine.Call {
		if lk.s.over {
			return l.refuse(now, lk.s)
		}
		a.Replaces = lk.yields(l) // not the hold of others, if this one has let go
		if a.GetMode() == dlmv1.Mode_MODE_SHARED {
			lk.shared.Store(true)
			lk.unsure.Store(true)
		}
		return l.engine.Change(now, deadline, lk.s.id, a)
	}, then: func(l *loop, d engine.Completion) {
		// If it has come to nothing the mode is what it was; if that is not known, it may be shared. Or else an event will tell.
		if d.Err != nil && !lk.s.over && l.engine.Users(lk.s.id, lk.Token()) > 0 {
			lk.shared.Store(l.engine.Shared(lk.s.id, lk.Token()))
			lk.unsure.Store(l.engine.Changes(lk.s.id, lk.Token()))
		}
	}})
	return err
}

// changed gives a hold its new token.
func (l *loop) changed(s *Session, ev engine.Event) {
	first := s.locks[ev.Token]
	if first == nil {
		return
	}
	delete(s.locks, ev.Token)
	s.locks[ev.To] = first
	for lk := first; lk != nil; lk = lk.next {
		lk.token.Store(ev.To)
		lk.shared.Store(ev.Shared)
		lk.unsure.Store(false)
		l.refresh(lk)
	}
}

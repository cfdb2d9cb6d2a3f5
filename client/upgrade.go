package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// Upgrade converts a shared hold to an exclusive one without releasing it, so no other client can
// acquire the lock in between. It goes to the front of the queue and waits for the other shared
// holders to release, for as long as ctx and [Wait] allow. On success, the lock has a new token.
// Upgrading an exclusive hold does nothing. Only the Wait and [Value] options apply.
//
// Two holders that upgraded at the same time would deadlock, so the second one gets [ErrUpgrade].
// It should unlock, lock again, and reread the protected data, which may have changed by then.
//
// After an error the hold is unchanged, unless [Lock.Err] reports that it was lost. There is one
// exception: after the end of ctx or [ErrUnavailable], the upgrade may still complete. [Lock.Shared]
// reports whether it did, and [Lock.Downgrade] undoes it.
func (lk *Lock) Upgrade(ctx context.Context, opts ...LockOption) error {
	if !lk.Shared() {
		return lk.Err()
	}
	o, err := newLockOptions(lk.name, opts)
	if err == nil && o.acquire.GetMode() == dlmv1.Mode_MODE_SHARED {
		err = fmt.Errorf("client: upgrade %q: %w: an exclusive hold cannot be shared or have permits or slots",
			lk.name, ErrInvalid)
	}
	if err != nil {
		return err
	}
	err = lk.changeMode(ctx, "upgrade", o.acquire)
	switch reasonOf(err) {
	case dlmv1.Reason_REASON_ALREADY_HELD: // an abandoned Downgrade had no effect, or another Upgrade won
		return lk.Err()
	case dlmv1.Reason_REASON_ALREADY_WAITING:
		return fmt.Errorf("%w: another hold of the same session: %w", ErrUpgrade, err)
	}
	return err
}

// Downgrade converts an exclusive hold to a shared one without releasing it, so no other client can
// change the protected data in between. Shared waiters at the front of the queue are granted the lock
// immediately. On success, the lock has a new token. Downgrading a shared hold does nothing. Only the
// [Permits], [Pool], [Weight] and [Value] options apply. Without Permits or Pool, a hold that was
// upgraded from a semaphore hold gets its permits and weight back. If a pool has too few slots in
// service, Downgrade returns [ErrPermits], and the hold stays exclusive.
//
// Treat the lock as shared from the moment you call Downgrade. It returns [ErrAlreadyHeld] while
// other callers use the same hold through [Reentrant], because they rely on its being exclusive.
func (lk *Lock) Downgrade(ctx context.Context, opts ...LockOption) error {
	if lk.Shared() && !lk.downgrading.Load() {
		return lk.Err()
	}
	o, err := newLockOptions(lk.name, opts)
	if err != nil {
		return err
	}
	o.acquire.Mode = dlmv1.Mode_MODE_SHARED
	err = lk.changeMode(ctx, "downgrade", o.acquire)
	if reasonOf(err) == dlmv1.Reason_REASON_ALREADY_HELD && lk.Shared() {
		return lk.Err()
	}
	return err
}

// reasonOf returns the reason of a server's rejection, or REASON_OK if err is not one.
func reasonOf(err error) dlmv1.Reason {
	var refused *Error
	errors.As(err, &refused)
	if refused == nil {
		return dlmv1.Reason_REASON_OK
	}
	return refused.Reason
}

// changeMode sends an upgrade or a downgrade.
func (lk *Lock) changeMode(ctx context.Context, verb string, a *dlmv1.Acquire) error {
	what := describe(fmt.Sprintf("%s %q (token %d)", verb, lk.name, lk.Token()))
	_, err := lk.s.c.do(ctx, &request{what: what, start: func(l *loop, now, deadline time.Duration) engine.Call {
		if lk.s.ended {
			return l.refuse(now, lk.s)
		}
		a := proto.CloneOf(a)          // the message of an earlier attempt may still be in a send queue
		a.Replaces = lk.usableToken(l) // an unlocked Lock must not change the hold of other callers
		if a.GetMode() == dlmv1.Mode_MODE_SHARED {
			lk.shared.Store(true)
			lk.downgrading.Store(true)
		}
		return l.engine.Change(now, deadline, lk.s.id, a)
	}, then: func(l *loop, d engine.Completion) {
		// After a failure, the engine has the mode: unchanged, or shared if the outcome is unknown.
		// A success arrives as an event (see modeChanged).
		if d.Err != nil && !lk.s.ended && l.engine.Users(lk.s.id, lk.Token()) > 0 {
			lk.shared.Store(l.engine.Shared(lk.s.id, lk.Token()))
			lk.downgrading.Store(l.engine.Changes(lk.s.id, lk.Token()))
		}
	}})
	return err
}

// modeChanged gives every Lock of a hold its new token and mode.
func (l *loop) modeChanged(s *Session, ev engine.Event) {
	first := s.locks[ev.Token]
	if first == nil {
		return
	}
	delete(s.locks, ev.Token)
	s.locks[ev.To] = first
	for lk := first; lk != nil; lk = lk.next {
		lk.token.Store(ev.To)
		lk.shared.Store(ev.Shared)
		lk.downgrading.Store(false)
		l.copySlots(lk)
		l.refreshLease(lk)
	}
}

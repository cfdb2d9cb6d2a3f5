package engine

import (
	"errors"
	"fmt"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine/internal/route"
)

// Errors with which a call or a hold can end. Test for them with [errors.Is]: the engine usually
// returns an [*Error] or wraps one of these with details.
var (
	// ErrLost matches every loss of a session or a hold, in addition to its specific cause.
	ErrLost = errors.New("lost")
	// ErrExpired means that the session's lease expired, by the cluster's clock or the local one.
	ErrExpired = errors.New("the session expired")
	// ErrRevoked means that an operator revoked the lock or the session.
	ErrRevoked = errors.New("revoked by an operator")
	// ErrHoldLimit means that the hold reached its hold limit.
	ErrHoldLimit = errors.New("the hold limit expired")
	// ErrSessionClosed means that the session was closed.
	ErrSessionClosed = errors.New("the session was closed")
	// ErrFenced means that another instance has attached to the session.
	ErrFenced = errors.New("another instance has taken over the session")
	// ErrNoSession means that the engine or the cluster does not know the session.
	ErrNoSession = errors.New("no such session")

	// ErrNotAcquired means that a try found the lock held or other clients waiting for it.
	ErrNotAcquired = errors.New("the lock was not free")
	// ErrWaitTimeout means that the lock was not granted within the wait timeout.
	ErrWaitTimeout = errors.New("the wait timed out")
	// ErrCancelled means that the acquire was cancelled.
	ErrCancelled = errors.New("the acquire was cancelled")
	// ErrAlreadyHeld means that the session already holds the lock or is waiting for it.
	ErrAlreadyHeld = errors.New("the session already holds or is waiting for this lock")
	// ErrDenied means that the client lacks permission.
	ErrDenied = errors.New("permission denied")
	// ErrPermits means that the semaphore is in use with a different number of permits, or that a pool
	// cannot serve the acquire.
	ErrPermits = errors.New("the acquire does not fit the semaphore or pool")
	// ErrInUse means that a lock's holders or waiters prevent a change of its pool.
	ErrInUse = errors.New("the lock is in use")
	// ErrUpgrade means that another holder is already waiting to upgrade.
	ErrUpgrade = errors.New("another holder is already waiting to upgrade")
	// ErrStaleToken means that the token does not belong to a current hold of the lock.
	ErrStaleToken = errors.New("stale token")
	// ErrNotExclusive means that the operation requires an exclusive hold.
	ErrNotExclusive = errors.New("the hold is not exclusive")

	// ErrUnavailable means that no server accepted the request or that its answer cannot be
	// obtained.
	ErrUnavailable = route.ErrUnavailable
	// ErrWaitUnanswered is the ErrUnavailable with which Config.WaitGrace ends a call.
	ErrWaitUnanswered = fmt.Errorf("%w: the time to wait for the lock is over", ErrUnavailable)
	// ErrDeadline means that the call's deadline passed. The request may have taken effect.
	ErrDeadline = errors.New("deadline exceeded")
	// ErrAbandoned means that the caller abandoned the call.
	ErrAbandoned = errors.New("abandoned by the caller")
	// ErrInvalid means that the request is malformed or that one of its values is out of range.
	ErrInvalid = errors.New("invalid request")
	// ErrUnsupported means that the server does not support the operation.
	ErrUnsupported = errors.New("not supported by the server")
	// ErrTooOld means that the server has discarded the request's result, or that the request was
	// abandoned before it arrived. The server does not execute it now.
	ErrTooOld = errors.New("the request's result is no longer available")
	// ErrWrongLock means that the file is bound to a different lock.
	ErrWrongLock = errors.New("the file is bound to another lock")
	// ErrNotFound means that the file, lock or pool does not exist, or that there is nothing to revoke.
	ErrNotFound = errors.New("not found")
	// ErrLimit means that a table is full or a size limit has been reached.
	ErrLimit = errors.New("limit reached")
	// ErrDamaged means that stored data failed its checksum and was not returned.
	ErrDamaged = errors.New("stored data is corrupt")
	// ErrDiskFull means that the server's disk is full.
	ErrDiskFull = errors.New("the disk is full")
	// ErrCluster means that the cluster ID has changed, for example after a restore, or that the
	// servers belong to different clusters.
	ErrCluster = errors.New("cluster ID mismatch")
)

// Error is an answer with a reason other than OK.
type Error struct {
	Reason dlmv1.Reason
	Detail string
	// Answer is the complete answer, or nil if the error came from a notice or a read. It must not
	// be modified.
	Answer *dlmv1.Answer

	limit uint64 // the answer's limit field; with REASON_DENIED, nonzero means an expired access token
}

func (e *Error) Error() string {
	s := sentinelOf(e.Reason)
	text := fmt.Sprintf("unknown reason %d", int32(e.Reason))
	if s != nil {
		text = s.Error()
	}
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// Is maps the reason to the sentinels of this package.
func (e *Error) Is(target error) bool {
	if target == ErrLost {
		return isLossReason(e.Reason)
	}
	if target == ErrTokenExpired {
		return isExpiry(e.Reason, e.limit)
	}
	return target != nil && sentinelOf(e.Reason) == target
}

// sentinelOf is the one place where reasons become errors.
func sentinelOf(r dlmv1.Reason) error {
	switch r {
	case dlmv1.Reason_REASON_INVALID:
		return ErrInvalid
	case dlmv1.Reason_REASON_UNSUPPORTED:
		return ErrUnsupported
	case dlmv1.Reason_REASON_NOT_LEADER, dlmv1.Reason_REASON_OVERLOADED, dlmv1.Reason_REASON_UNAVAILABLE,
		dlmv1.Reason_REASON_WINDOW_FULL:
		return ErrUnavailable
	case dlmv1.Reason_REASON_TOO_OLD, dlmv1.Reason_REASON_SEQUENCE_REUSED:
		return ErrTooOld
	case dlmv1.Reason_REASON_NO_SESSION, dlmv1.Reason_REASON_SESSION_ENDED:
		return ErrNoSession
	case dlmv1.Reason_REASON_SESSION_EXPIRED:
		return ErrExpired
	case dlmv1.Reason_REASON_SESSION_CLOSED:
		return ErrSessionClosed
	case dlmv1.Reason_REASON_SESSION_REVOKED, dlmv1.Reason_REASON_LOCK_REVOKED:
		return ErrRevoked
	case dlmv1.Reason_REASON_INSTANCE_FENCED:
		return ErrFenced
	case dlmv1.Reason_REASON_NOT_ACQUIRED:
		return ErrNotAcquired
	case dlmv1.Reason_REASON_WAIT_TIMEOUT:
		return ErrWaitTimeout
	case dlmv1.Reason_REASON_CANCELLED:
		return ErrCancelled
	case dlmv1.Reason_REASON_ALREADY_HELD, dlmv1.Reason_REASON_ALREADY_WAITING:
		return ErrAlreadyHeld
	case dlmv1.Reason_REASON_DENIED:
		return ErrDenied
	case dlmv1.Reason_REASON_OTHER_PERMITS:
		return ErrPermits
	case dlmv1.Reason_REASON_IN_USE:
		return ErrInUse
	case dlmv1.Reason_REASON_OTHER_UPGRADE:
		return ErrUpgrade
	case dlmv1.Reason_REASON_STALE_TOKEN:
		return ErrStaleToken
	case dlmv1.Reason_REASON_HOLD_LIMIT:
		return ErrHoldLimit
	case dlmv1.Reason_REASON_NOT_EXCLUSIVE:
		return ErrNotExclusive
	case dlmv1.Reason_REASON_WRONG_LOCK:
		return ErrWrongLock
	case dlmv1.Reason_REASON_NOT_FOUND:
		return ErrNotFound
	case dlmv1.Reason_REASON_LIMIT:
		return ErrLimit
	case dlmv1.Reason_REASON_DAMAGED:
		return ErrDamaged
	case dlmv1.Reason_REASON_DISK_FULL:
		return ErrDiskFull
	}
	return nil
}

// isLossReason reports whether a reason means that a session or a hold is gone.
func isLossReason(r dlmv1.Reason) bool {
	switch r {
	case dlmv1.Reason_REASON_NO_SESSION, dlmv1.Reason_REASON_SESSION_ENDED, dlmv1.Reason_REASON_SESSION_EXPIRED,
		dlmv1.Reason_REASON_SESSION_CLOSED, dlmv1.Reason_REASON_SESSION_REVOKED, dlmv1.Reason_REASON_INSTANCE_FENCED,
		dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT:
		return true
	}
	return false
}

// answerError returns the error of an answer, or nil if it is OK.
func answerError(a *dlmv1.Answer) error {
	if a.GetReason() == dlmv1.Reason_REASON_OK {
		return nil
	}
	return errorOf(a)
}

// errorOf returns the error of an answer that is not OK.
func errorOf(a *dlmv1.Answer) *Error {
	return &Error{Reason: a.GetReason(), Detail: a.GetDetail(), Answer: a, limit: a.GetLimit()}
}

// lossError returns an error that matches both ErrLost and why.
func lossError(why error, detail string) error {
	if errors.Is(why, ErrLost) {
		return why
	}
	if detail == "" {
		return fmt.Errorf("%w: %w", ErrLost, why)
	}
	return fmt.Errorf("%w: %w: %s", ErrLost, why, detail)
}

// broken returns the panic value for a violated invariant. An engine that continued might report a
// lock as held that is not. No input from a server or the application may lead to it.
func broken(format string, args ...any) error {
	return fmt.Errorf("dlm: broken invariant: %s", fmt.Sprintf(format, args...))
}

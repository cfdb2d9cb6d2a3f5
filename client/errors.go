package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"dlm/client/engine"
)

// Errors returned by calls and by [Lock.Err]. Test for them with [errors.Is].
var (
	// ErrLost means that the session or the lock is gone. The error also matches the cause, usually
	// one of the next five.
	ErrLost = engine.ErrLost
	// ErrExpired means that the session was not renewed in time, by the cluster's clock or the
	// client's.
	ErrExpired = engine.ErrExpired
	// ErrRevoked means that an operator revoked the lock or the session.
	ErrRevoked = engine.ErrRevoked
	// ErrHoldLimit means that the lock reached its HoldLimit.
	ErrHoldLimit = engine.ErrHoldLimit
	// ErrSessionClosed means that the session was closed.
	ErrSessionClosed = engine.ErrSessionClosed
	// ErrFenced means that another process took over the session with AttachSession.
	ErrFenced = engine.ErrFenced

	// ErrNoSession means that the cluster does not know the session.
	ErrNoSession = engine.ErrNoSession
	// ErrNotAcquired means that TryLock found the lock held or other clients waiting for it.
	ErrNotAcquired = engine.ErrNotAcquired
	// ErrWaitTimeout means that the lock was not granted within the time set by Wait.
	ErrWaitTimeout = engine.ErrWaitTimeout
	// ErrCancelled means that the acquire was cancelled.
	ErrCancelled = engine.ErrCancelled
	// ErrAlreadyHeld means that the session already holds the lock or is waiting for it.
	ErrAlreadyHeld = engine.ErrAlreadyHeld
	// ErrDenied means that the client lacks permission. The message names the principal that the
	// server sees.
	ErrDenied = engine.ErrDenied
	// ErrTokenExpired means that the client's access token or JWT has expired, so the client cannot open
	// sessions or acquire further locks. Its holds, and its acquires that are already in the server's
	// queue, are unaffected. But it cannot replace a lost session, and an acquire that was still waiting
	// inside the client fails when it is sent. The error also matches ErrDenied.
	ErrTokenExpired = engine.ErrTokenExpired
	// ErrPermits means that the semaphore is in use with a different number of permits, that a pool has
	// too few slots in service, or that a shared acquire of a pool asks for none. The message says which.
	ErrPermits = engine.ErrPermits
	// ErrInUse means that a lock's holders or waiters prevent the definition or removal of its pool.
	ErrInUse = engine.ErrInUse
	// ErrUpgrade means that another holder is already waiting to upgrade. Unlock to let it proceed.
	ErrUpgrade = engine.ErrUpgrade
	// ErrStaleToken means that the token does not belong to a current hold of the lock.
	ErrStaleToken = engine.ErrStaleToken
	// ErrNotExclusive means that the operation requires an exclusive hold.
	ErrNotExclusive = engine.ErrNotExclusive

	// ErrUnavailable means that no server responded, or that the cluster refused the request for now. A
	// try, or a call with [Wait], fails with it if there is no answer 5 s after the wait has ended. If a
	// call's context ends while the client is disconnected, the error matches both this and the
	// context's error.
	ErrUnavailable = engine.ErrUnavailable
	// ErrDeadline means that the context's deadline passed. The error also matches
	// context.DeadlineExceeded.
	ErrDeadline = engine.ErrDeadline
	// ErrInvalid means that the request is malformed or that one of its values is out of range.
	ErrInvalid = engine.ErrInvalid
	// ErrUnsupported means that the server does not support the operation. Opening or attaching a
	// session fails with it if the cluster is too old for this client.
	ErrUnsupported = engine.ErrUnsupported
	// ErrTooOld means that the server has discarded the request's result, or that the request was
	// abandoned before it arrived. The server does not execute it now.
	ErrTooOld = engine.ErrTooOld
	// ErrWrongLock means that the file is bound to a different lock.
	ErrWrongLock = engine.ErrWrongLock
	// ErrNotFound means that the file, lock or pool does not exist, or that there is nothing to revoke.
	ErrNotFound = engine.ErrNotFound
	// ErrLimit means that a table is full or a size limit has been reached.
	ErrLimit = engine.ErrLimit
	// ErrDamaged means that stored data is corrupt. The server does not return data that fails its
	// checksum.
	ErrDamaged = engine.ErrDamaged
	// ErrDiskFull means that the server's disk is full.
	ErrDiskFull = engine.ErrDiskFull
	// ErrCluster means that the cluster ID has changed, for example after a restore, or that the
	// listed servers belong to different clusters.
	ErrCluster = engine.ErrCluster

	// ErrClosed means that the Client was closed.
	ErrClosed = errors.New("client: the client is closed")
	// ErrReleased means that the lock was released by Unlock. It is then the cause of the lock's
	// context.
	ErrReleased = errors.New("client: the lock was released")
)

// Error is an error response from the server, with its reason and details. Extract it with
// [errors.As].
type Error = engine.Error

// callError builds the error of a failed call. It wraps the context's cause, the last rejection and
// the connection errors where they apply, so that errors.Is finds each.
func (c *Client) callError(ctx context.Context, what fmt.Stringer, err error) error {
	switch {
	case errors.Is(err, engine.ErrAbandoned) && ctx.Err() != nil:
		cause := causeOf(ctx)
		if refusal := (*Error)(nil); errors.As(err, &refusal) {
			cause = fmt.Errorf("%w; last refused: %w", cause, refusal)
		}
		err = cause
	case errors.Is(err, engine.ErrDeadline):
		err = fmt.Errorf("%w: %w", awaitDeadline(ctx), err)
	case !errors.Is(err, engine.ErrWaitUnanswered):
		return fmt.Errorf("client: %s: %w", what, c.explainDenial(err))
	}
	switch why := c.connErr.Load(); {
	case why == nil:
	case errors.Is(err, engine.ErrWaitUnanswered):
		return fmt.Errorf("client: %s: %w (%w)", what, err, *why)
	case !errors.Is(err, ErrUnavailable):
		return fmt.Errorf("client: %s: %w (%w: %w)", what, err, ErrUnavailable, *why)
	}
	return fmt.Errorf("client: %s: %w", what, err)
}

// needsFormat12 adds the remedy to an older cluster's refusal. That cluster may not know the feature.
func needsFormat12(err error) error {
	if !errors.Is(err, ErrUnsupported) {
		return err
	}
	return fmt.Errorf("%w; this needs log format 12: all servers must run 0.13 or later, without --compatible-with", err)
}

// A deadline is watched by two timers, the context's and the engine's. The next two functions give a
// call the same outcome whichever fires first.

// causeOf returns why a context has ended.
func causeOf(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return deadlineError{context.Cause(ctx)}
	}
	return context.Cause(ctx)
}

// awaitDeadline waits for the context's timer, so that a caller who then asks ctx.Err sees that it has
// ended. The wait is bounded because only the engine's clock counts the time of a system suspend.
func awaitDeadline(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return deadlineError{context.Cause(ctx)}
	case <-time.After(time.Second):
		return context.DeadlineExceeded
	}
}

// deadlineError is the cause of a context whose deadline has passed.
type deadlineError struct{ cause error }

func (e deadlineError) Error() string { return e.cause.Error() }

func (e deadlineError) Unwrap() []error {
	return []error{e.cause, context.DeadlineExceeded, ErrDeadline}
}

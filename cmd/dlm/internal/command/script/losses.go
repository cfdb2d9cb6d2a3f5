package script

import (
	"context"
	"errors"
	"fmt"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/explain"
)

// A script takes the success of an acquire or a renewal to mean that it still has its other locks.
// This file tells it when that is wrong. It acknowledges no revocation, because the script may still
// be working under the revoked lock.

// checkRevocations renews a session, and fails if it has revoked holds that are not yet released.
func checkRevocations(ctx context.Context, g *cli.Globals, s *client.Session) error {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	a, err := s.Request(ctx, "renew", scripthold.KeepAlive())
	if err != nil || len(a.GetLosses()) == 0 {
		return err
	}
	var revocations []error
	var holds []scripthold.Hold
	for _, loss := range a.GetLosses() {
		cause := &client.Error{Reason: loss.GetReason(), Detail: loss.GetWhy()}
		revocations = append(revocations, fmt.Errorf("lock %q (token %d): %w", loss.GetLock(), loss.GetToken(), cause))
		holds = append(holds, scripthold.Hold{Lock: loss.GetLock(), Session: s.ID(), Token: loss.GetToken()})
	}
	return explain.WithHint(errors.Join(revocations...), scripthold.ReleaseAdvice(holds...))
}

// errRevokedMeanwhile is the cause with which untilRevoked cancels its context.
var errRevokedMeanwhile = errors.New("another lock of the session was revoked")

// untilRevoked returns a context that ends when one of the locks is revoked. Other losses, such as a
// takeover by the script's next command, do not end it.
func untilRevoked(ctx context.Context, held []*client.Lock) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	for _, l := range held {
		context.AfterFunc(l.Context(), func() {
			loss, ok := errors.AsType[*client.Error](context.Cause(l.Context()))
			if ok && loss.Reason == dlmv1.Reason_REASON_LOCK_REVOKED {
				cancel(errRevokedMeanwhile)
			}
		})
	}
	return ctx, func() { cancel(nil) }
}

// An expired hold limit is no error, because scripts use one as a cooldown.
const holdLimitWarning = "dlm: warning: lock %q is no longer held: its hold limit expired%s\n"

// warnOfHoldLimits names the locks whose hold limits have expired while this command was attached.
// The client has released those, so the server no longer lists them.
func warnOfHoldLimits(s *client.Session) {
	for range len(s.Events()) {
		if e := <-s.Events(); e.Kind == client.LockLost && errors.Is(e.Err, client.ErrHoldLimit) {
			fmt.Fprintf(stdio.Stderr, holdLimitWarning, e.Lock, "")
		}
	}
}

// warnOfEarlierHoldLimits names the last lock whose hold limit expired between the script's commands,
// unless the script holds it again. It says nothing if the server is slow.
func warnOfEarlierHoldLimits(ctx context.Context, s *client.Session) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	op := &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{Session: s.ID(), Expiring: true}}
	a, _ := s.Client().Query(ctx, "list the expired holds", &dlmv1.Read{Op: op})
	seen := map[string]bool{}
	for _, l := range s.Locks() {
		seen[l.Name()] = true
	}
	var expired []string
	for _, loss := range slices.Backward(a.GetLosses()) {
		if loss.GetReason() == dlmv1.Reason_REASON_HOLD_LIMIT && !seen[loss.GetLock()] {
			seen[loss.GetLock()] = true
			expired = append(expired, loss.GetLock())
		}
	}
	switch {
	case len(expired) == 1:
		fmt.Fprintf(stdio.Stderr, holdLimitWarning, expired[0], "")
	case len(expired) > 1:
		fmt.Fprintf(stdio.Stderr, holdLimitWarning, expired[0], fmt.Sprintf(", as did %d more", len(expired)-1))
	}
}

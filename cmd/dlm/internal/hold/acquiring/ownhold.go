package acquiring

import (
	"context"
	"errors"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/enclosing"
)

// RefuseOwnHold fails if the acquire would have to wait until a hold of the calling script ends. The
// script waits for this command, so that hold would expire, and the script would go on without it.
func (r Request) RefuseOwnHold(ctx context.Context, g *cli.Globals, c *client.Client) error {
	script := enclosing.ScriptSession()
	if script == 0 || r.Flags.Try {
		return nil
	}
	ctx, cancel := g.WithExplicitTimeout(ctx)
	defer cancel()
	ctx, cancelWait := r.Flags.WithResponseDeadline(ctx)
	defer cancelWait()
	for _, name := range r.Names {
		own, err := r.ownHoldInTheWay(ctx, c, name, script)
		switch {
		case own != nil:
			return exit.Usagef("this script already holds lock %q (session %d), so the command would wait for its own script\n"+
				"To work under that hold, run the command without 'dlm lock'. To end the hold, first run:\n  %s",
				name, script, cli.ReleaseCommand(name, own.GetToken(), script))
		case err != nil && !errors.As(err, new(*client.Error)): // the acquire words a rejection better
			return err
		}
	}
	return nil
}

// ownHoldInTheWay returns the script's hold of a lock, if no release by anybody else would admit the acquire.
func (r Request) ownHoldInTheWay(ctx context.Context, c lockReader, name string, script uint64) (*dlmv1.Holder, error) {
	l, err := c.GetLock(ctx, name)
	at := slices.IndexFunc(l.GetHolders(), func(h *dlmv1.Holder) bool { return h.GetSession() == script && !h.GetKept() })
	if err != nil || at < 0 {
		return nil, err
	}
	w := r.asWaiter(l.Stamp)
	if _, err := addMatches(ctx, c, l, w); err != nil {
		return nil, err
	}
	if hold := l.GetHolders()[at]; waitsForHold(l, w, hold) {
		return hold, nil
	}
	return nil, nil
}

// waitsForHold reports whether a new waiter needs the end of a hold, by itself or behind a waiter that does.
func waitsForHold(l client.LockInfo, w *dlmv1.Waiter, hold *dlmv1.Holder) bool {
	needsItsEnd := func(w *dlmv1.Waiter) bool { return len(conflictingHolds(l, []*dlmv1.Holder{hold}, w)) > 0 }
	if !l.GetPool().GetNamed() {
		return needsItsEnd(w) || slices.ContainsFunc(l.GetWaiters(), needsItsEnd)
	}
	unavailable := occupiedBy(hold)
	for _, earlier := range l.GetWaiters() {
		if !fitsWithout(earlier, unavailable) {
			unavailable = unavailable.Or(claimOf(earlier))
		}
	}
	return missingSlots(l, w) == 0 && !fitsWithout(w, unavailable)
}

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
func (f *Flags) RefuseOwnHold(ctx context.Context, g *cli.Globals, c *client.Client, names []string) error {
	script := enclosing.ScriptSession()
	if script == 0 || f.Try {
		return nil
	}
	ctx, cancel := g.WithExplicitTimeout(ctx)
	defer cancel()
	ctx, cancelWait := f.WithResponseDeadline(ctx)
	defer cancelWait()
	for _, name := range names {
		own, err := f.ownHoldInTheWay(ctx, c, name, script)
		switch {
		case own != nil:
			return exit.Usagef("this script already holds lock %q (session %d), so the command would wait for its own script\n"+
				"To work under that hold, run the command without 'dlm lock'. To end the hold, first run:\n  %s",
				name, script, cli.ReleaseCommand(name, own.GetToken(), script))
		case err != nil && !errors.As(err, new(*client.Error)): // the acquire will report a rejection better
			return err
		}
	}
	return nil
}

// ownHoldInTheWay returns the script's hold of a lock, if the acquire could not be granted before that
// hold ends. Otherwise it returns nil.
func (f *Flags) ownHoldInTheWay(ctx context.Context, c *client.Client, name string, script uint64) (*dlmv1.Holder, error) {
	l, err := c.GetLock(ctx, name)
	at := slices.IndexFunc(l.GetHolders(), func(h *dlmv1.Holder) bool { return h.GetSession() == script && !h.GetKept() })
	if err != nil || at < 0 {
		return nil, err
	}
	w := f.asWaiter()
	if l.GetPool().GetNamed() && f.TakesSlots() {
		pool, err := c.GetPool(ctx, name)
		if err != nil {
			return nil, err
		}
		w.Matches = f.matchesIn(pool, w).Bitmap()
	}
	if hold := l.GetHolders()[at]; waitsForHold(l, w, hold) {
		return hold, nil
	}
	return nil, nil
}

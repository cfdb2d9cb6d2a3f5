package acquiring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/explain"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/stdio"
	"dlm/cmd/internal/human"
)

// ShowWait shows the holder and the elapsed time until stop is called. A terminal gets regular
// updates. A log gets one line, so that the wait does not look like a hang. A script that waits for
// its own hold is told so almost immediately.
func ShowWait(ctx context.Context, g *cli.Globals, c *client.Client, session uint64, names []string) (stop func()) {
	if g.Quiet {
		return func() {}
	}
	line := &stdio.StatusLine{}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	began := time.Now()
	next := 2 * stdio.ProgressDelay
	if line.OnTerminal() {
		next = stdio.ProgressDelay
	}
	own, _ := cmdline.NumberFromEnv("DLM_SESSION")
	// If the script's own session both holds and waits, that is an upgrade, and no mistake.
	mayWaitForSelf := own != 0 && own != session
	if mayWaitForSelf {
		next = stdio.ProgressDelay / 5
	}
	go func() {
		defer close(done)
		defer line.Clear()
		// Each response lists the whole queue, so poll less often as the wait gets longer.
		for ; ; next = min(time.Second+time.Since(began)/30, 10*time.Second) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(next):
			}
			callCtx, cancelTimeout := context.WithTimeout(ctx, giveup.OnServer(2*time.Second))
			info, name, err := blockingLock(callCtx, c, session, names)
			cancelTimeout()
			if ctx.Err() != nil {
				return
			}
			if mayWaitForSelf && err == nil && heldByScript(info) {
				line.Clear()
				fmt.Fprintf(stdio.Stderr, "dlm: this script already holds lock %q (session in DLM_SESSION); "+
					"waiting for its lease to expire. "+
					"Run 'dlm release' to release it.\n", name)
				if !line.OnTerminal() {
					return
				}
			}
			mayWaitForSelf = false
			why := waitReason(info, err, session)
			if why == "" { // the lock is free, so a full disk may be the cause
				if shortage, _ := findShortage(ctx, g, c, DiskNeed{Level: DiskRejectsSessions}); shortage != "" {
					why = ": " + shortage
				}
			}
			text := fmt.Sprintf("dlm: waiting %s so far for %q%s", human.Span(time.Since(began)), name, why)
			switch {
			case line.OnTerminal():
				line.Set(text)
			case time.Since(began) >= 2*stdio.ProgressDelay:
				fmt.Fprintln(stdio.Stderr, text)
				return
			}
		}
	}()
	return func() { cancel(); <-done }
}

// heldByScript reports whether the session in DLM_SESSION holds the lock.
func heldByScript(l client.LockInfo) bool {
	own, _ := cmdline.NumberFromEnv("DLM_SESSION")
	return slices.ContainsFunc(l.GetHolders(), func(h *dlmv1.Holder) bool { return h.GetSession() == own })
}

// waitReason says why the session is waiting. The holder's name comes last, because it may be long and
// a terminal truncates the line.
func waitReason(l client.LockInfo, err error, session uint64) string {
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return ": " + explain.Text(refusal)
	}
	if err != nil {
		return ": no server responds"
	}
	if w, o := explainedWait(l, session); w != nil {
		return obstacleReason(l, w, o)
	}
	text, ahead := "", 0
	for _, w := range l.GetWaiters() {
		if w.GetSession() == session {
			break
		}
		ahead++
	}
	if ahead > 0 {
		text = fmt.Sprintf(", %d ahead in the queue", ahead)
	}
	if waiters := l.GetWaiters(); ahead < len(waiters) && waiters[ahead].GetWeight() > 0 {
		if supply := lockview.PoolSupply(lockview.PoolOf(l), waiters[ahead].GetSlotsBelow()); supply != "" {
			text += " (" + supply + ")"
		}
	}
	isOwn := func(h *dlmv1.Holder) bool { return h.GetSession() == session }
	holders := slices.DeleteFunc(slices.Clone(l.GetHolders()), isOwn)
	if len(holders) == 0 {
		return text
	}
	return text + heldBy(lockview.OfHolder(holders[0], l.Stamp), len(holders)-1)
}

// heldBy ends a wait's reason with a holder, and the number of others.
func heldBy(h lockview.Party, others int) (text string) {
	state := "held"
	if h.Revoked {
		state = "revoked, held"
	}
	if h.Kept {
		text += fmt.Sprintf(": %s, and kept for another %s by ", h.State(), human.Span(h.Left))
	} else {
		text += fmt.Sprintf(": %s for %s (lease expires in %s) by ", state, human.Span(h.Age), human.Span(h.Left))
	}
	if others > 0 {
		text += fmt.Sprintf("%d others and ", others)
	}
	return text + h.Who()
}

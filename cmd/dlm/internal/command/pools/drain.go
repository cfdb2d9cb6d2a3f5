package pools

import (
	"context"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// drain describes the slots that a change has taken out of service.
type drain struct {
	what     string // names the slots in messages
	includes func(slot uint64) bool
	undone   func(client.PoolInfo) bool // reports whether somebody has returned them to service
}

func beyondSize(size uint64) drain {
	return drain{
		what:     fmt.Sprintf("the slots from %d up", size),
		includes: func(slot uint64) bool { return slot >= size },
		undone:   func(p client.PoolInfo) bool { return p.GetSize() > size },
	}
}

func disabledSlots(disabled []uint64, what string) drain {
	return drain{
		what:     what,
		includes: func(slot uint64) bool { return slices.Contains(disabled, slot) },
		undone: func(p client.PoolInfo) bool {
			if p.GetNamed() { // a removed slot is neither disabled nor granted
				return slices.ContainsFunc(disabled, p.SlotInService)
			}
			return slices.ContainsFunc(disabled, func(slot uint64) bool { return !p.SlotDisabled(slot) })
		},
	}
}

// obstacle says why the slots may still be in use, or returns "". It fails if waiting cannot help.
func (d drain) obstacle(l client.LockInfo) (string, error) {
	switch {
	case l.GetPool() == nil:
		return "", exit.Errorf(exit.Absent, "somebody has removed the pool %q meanwhile", l.GetLock())
	case d.undone(lockview.PoolOf(l)):
		return "", fmt.Errorf("somebody has changed the pool %q meanwhile, so %s may be granted again",
			l.GetLock(), d.what)
	}
	obstacle := ""
	if delay := output.Between(l.Stamp, l.GetDelayedUntil()); delay > 0 { // a lost holder may still work
		obstacle = "a lock-delay ends in " + human.Span(delay)
	}
	for _, h := range l.GetHolders() {
		p := lockview.OfHolder(h, l.Stamp)
		draining := slices.ContainsFunc(p.Slots, d.includes)
		switch {
		case draining && isOwn(p.Token):
			return "", fmt.Errorf("the pool was changed, but --wait would wait for this job itself, which holds %s",
				lockview.DescribeSlots(p.Slots, p.SlotNames))
		case draining:
			obstacle = fmt.Sprintf("%s holds %s", p.Who(), lockview.DescribeSlots(p.Slots, p.SlotNames))
		case h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE && !isOwn(p.Token):
			obstacle = p.Who() + " holds the whole pool"
		}
	}
	return obstacle, nil
}

// isOwn reports whether this process runs under the hold with that token.
func isOwn(token uint64) bool { return slices.Contains(enclosing.Tokens(), token) }

// lastResponseTime is the time that a server gets to respond after --wait has expired.
const lastResponseTime = 2 * time.Second

// awaitDrain implements --wait: it returns once the slots that were taken out of service are free. It
// polls, because a watch would send a busy pool's holders at every grant.
func (ch *change) awaitDrain(ctx context.Context, c *client.Client) error {
	began := time.Now()
	deadline := began.Add(ch.wait.limit)
	if ch.wait.limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(lastResponseTime))
		defer cancel()
	}
	line := &stdio.StatusLine{}
	defer line.Clear()
	for {
		obstacle, err := ch.readObstacle(ctx, c)
		if obstacle == "" {
			return err
		}
		pause := min(100*time.Millisecond+time.Since(began)/30, 2*time.Second)
		if ch.wait.limited {
			pause = min(pause, time.Until(deadline))
		}
		if pause <= 0 {
			err := exit.Errorf(exit.NotAcquired, "the wait for %s timed out: %s", ch.drain.what, obstacle)
			return explain.WithHint(err, "The change stays in force. To wait again, check with 'dlm pools' "+
				"that nobody has undone it, and repeat the command.")
		}
		if line.OnTerminal() {
			line.Set(fmt.Sprintf("dlm: waiting %s so far: %s", human.Span(time.Since(began)), obstacle))
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (ch *change) readObstacle(ctx context.Context, c *client.Client) (string, error) {
	ctx, cancel := ch.g.WithExplicitTimeout(ctx)
	defer cancel()
	l, err := c.GetLock(ctx, ch.pool)
	if err != nil {
		return "", err
	}
	return ch.drain.obstacle(l)
}

package client

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"

	"dlm/internal/deadlock"
)

// Stuck is one wait in a [Deadlock].
type Stuck struct {
	Session uint64
	Label   string
	Lock    string
	// BlockedBy is the session that holds Lock, or is queued for it ahead of Session. It is the next
	// session in the cycle, or another session of that one's process, or the session of a 'dlm lock'
	// command in which that process is nested.
	BlockedBy    uint64
	BlockerLabel string
	// BlockerToken is the token of that session's hold, or 0 if it is only queued. Revoking the hold
	// breaks the cycle.
	BlockerToken uint64
}

// A Deadlock is a wait-for cycle. Each session waits for the next, and the last waits for the
// first.
type Deadlock []Stuck

func (d Deadlock) String() string {
	var b strings.Builder
	for i, s := range d {
		next := d[(i+1)%len(d)].Session
		blocker := cmp.Or(s.BlockedBy, next)
		fmt.Fprintf(&b, "session %d (%s) waits for %q, which is blocked by session %d",
			s.Session, s.Label, s.Lock, blocker)
		if blocker != next {
			fmt.Fprintf(&b, " (%s)", s.BlockerLabel)
		}
		b.WriteString("\n")
	}
	return b.String()
}

// A DeadlockReport is the result of [Client.CheckDeadlock].
type DeadlockReport struct {
	// Cycle is nil if no cycle was found.
	Cycle Deadlock
	// Doubt explains why Cycle may be ordinary contention. It is empty if Cycle is a deadlock.
	Doubt string
}

// FindDeadlock returns the deadlock that [Client.CheckDeadlock] finds. It returns nil if there is
// none, and also if CheckDeadlock cannot tell.
func (c *Client) FindDeadlock(ctx context.Context) (Deadlock, error) {
	report, err := c.CheckDeadlock(ctx)
	if report.Doubt != "" {
		return nil, err
	}
	return report.Cycle, err
}

// CheckDeadlock looks for a cycle of processes that wait for each other's locks. It ignores waits with a
// timeout and holds with a hold limit, because those end by themselves. It reads all locks, and returns
// [ErrDenied] if the client lacks permission for that. If it finds a cycle, it reads them again after 3
// s, or after half the time that ctx has left, and reports only a cycle of waits that have lasted. A
// session that waits for a lock which it holds itself is not reported: one of its goroutines is assumed
// to be waiting for another.
//
// Sessions belong to one process if they have the same principal and their default labels name the
// same program, host and process ID. A 'dlm lock' waits for the 'dlm lock' commands that are nested in it.
//
// CheckDeadlock assumes that a process which starts to wait while it holds a lock keeps that lock until
// the wait ends. If another thread holds it, that thread may still break the cycle. That is why the
// cluster never ends a deadlock on its own. If the locks show that threads are involved, or labels do
// not identify the processes, the report has a Doubt.
func (c *Client) CheckDeadlock(ctx context.Context) (DeadlockReport, error) {
	return checkDeadlock(ctx, c.Locks)
}

// CheckReadableDeadlock is like [Client.CheckDeadlock], but searches as if the cluster had only the
// locks that the client may read. It misses a cycle that passes through another lock, and a wait for
// such a lock raises no Doubt.
func (c *Client) CheckReadableDeadlock(ctx context.Context) (DeadlockReport, error) {
	return checkDeadlock(ctx, c.ReadableLocks)
}

func checkDeadlock(
	ctx context.Context, list func(ctx context.Context, prefix string) iter.Seq2[LockInfo, error],
) (DeadlockReport, error) {
	found, err := deadlock.Confirm(ctx, func() (*deadlock.Graph, error) { return readWaits(list(ctx, "")) })
	if err != nil {
		return DeadlockReport{}, err
	}
	report := DeadlockReport{Doubt: found.Doubt}
	for _, step := range found.Cycle {
		report.Cycle = append(report.Cycle, Stuck(step))
	}
	return report, nil
}

func readWaits(locks iter.Seq2[LockInfo, error]) (*deadlock.Graph, error) {
	var contended []*deadlock.Lock
	for l, err := range locks {
		if err != nil {
			return nil, err
		}
		if len(l.GetWaiters()) > 0 {
			contended = append(contended, deadlock.LockOf(l.LockInfo))
		}
	}
	return deadlock.NewGraph(contended), nil
}

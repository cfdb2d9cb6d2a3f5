package acquiring

import (
	"context"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
)

// Request describes an acquire, so that messages can say what is in its way.
type Request struct {
	Session  uint64
	Names    []string
	Flags    *Flags
	Replaces uint64 // the token of the hold to upgrade, or 0
}

// lockReader is the part of a client that the search for an obstacle needs.
type lockReader interface {
	GetLock(ctx context.Context, name string) (client.LockInfo, error)
	GetPool(ctx context.Context, name string) (client.PoolInfo, error)
	ExplainLock(ctx context.Context, name string, session uint64) (client.LockInfo, error)
}

// asWaiter returns the acquire as a queue would list it.
func (r Request) asWaiter(since uint64) *dlmv1.Waiter {
	w := &dlmv1.Waiter{Session: r.Session, Replaces: r.Replaces, Since: since, Selector: r.Flags.Selector}
	switch f := r.Flags; {
	case r.Replaces != 0:
	case f.TakesSlots():
		w.Mode, w.Weight, w.SlotsBelow = dlmv1.Mode_MODE_SHARED, max(f.Weight, 1), f.Permits
	case f.Shared:
		w.Mode = dlmv1.Mode_MODE_SHARED
	}
	return w
}

// findObstacle reads the locks until it knows one that is in the way. If none is, the result has the
// first lock. After an error, it has a lock only if some read has succeeded.
//
// waited is how long the acquire was queued, if it has left the queue. The waiters behind it were not
// in its way, and may have become holders when it left. So the oldest cause is the one to name.
func (r Request) findObstacle(ctx context.Context, c lockReader, waited time.Duration) (found obstacle, err error) {
	var since uint64
	for i, name := range r.Names {
		l, err := c.GetLock(ctx, name)
		if err != nil {
			return found, err
		}
		if i == 0 {
			since = l.Stamp - min(l.Stamp, uint64(waited))
		}
		own := r.asWaiter(since)
		shortage, err := addMatches(ctx, c, l, own)
		if err != nil {
			return obstacle{lock: l}, err
		}
		if o := obstacleAt(l, own); i == 0 || o.since() < found.since() {
			found = o
			found.shortage = shortage
		}
		if found.since() <= own.Since {
			break
		}
	}
	if found.behindNext() && found.beyond == nil && found.next.GetTogether() > 0 {
		found.beyond = obstacleElsewhere(ctx, c, found.lock.GetLock(), found.next)
	}
	return found, nil
}

// maxFollowedWaiters bounds the reads along a chain of waiters that each need several locks.
const maxFollowedWaiters = 4

// obstacleElsewhere returns what keeps a lock's next waiter from its other locks, following further
// waiters if necessary. It returns nil if the server does not say.
func obstacleElsewhere(ctx context.Context, c lockReader, name string, next *dlmv1.Waiter) *dlmv1.Obstacle {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	for range maxFollowedWaiters {
		l, err := c.ExplainLock(ctx, name, next.GetSession())
		if err != nil {
			return nil
		}
		isHere := func(o *dlmv1.Obstacle) bool { return o.GetLock() == name }
		elsewhere := slices.DeleteFunc(l.ExplanationOf(next).GetObstacles(), isHere)
		if len(elsewhere) == 0 {
			return nil
		}
		if at := slices.IndexFunc(elsewhere, hasFinalCause); at >= 0 {
			return elsewhere[at]
		}
		name, next = elsewhere[0].GetLock(), elsewhere[0].GetBehind()
	}
	return nil
}

// hasFinalCause reports whether an obstacle names more than another waiter.
func hasFinalCause(o *dlmv1.Obstacle) bool {
	return len(o.GetHolders()) > 0 || o.GetDelayedUntil() != 0 || o.GetMissingSlots()+o.GetMissingSlotsAhead() > 0
}

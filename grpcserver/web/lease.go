package web

import (
	"context"
	"math"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// mark is one sighting of cluster time: when the server's clock showed `at`, it had not gone beyond `stamp`.
type mark struct {
	at    time.Duration
	stamp uint64
}

// reaches is what the server's clock shows when cluster time comes to a deadline, or something earlier. Cluster time goes by the leader's
// clock, and stands still while nobody leads.
func (m mark) reaches(deadline uint64) time.Duration {
	if deadline <= m.stamp {
		return m.at
	}
	return m.at + time.Duration(min(deadline-m.stamp, math.MaxInt64/4))
}

// lease is until when the lock table surely keeps something, by the server's clock.
type lease time.Duration

// leaseOf is that of an answer to a new request, or of the hold in it if that ends earlier.
func leaseOf(m mark, sessionDeadline, holdDeadline uint64) lease {
	return min(lease(m.reaches(sessionDeadline)), limitOf(m, holdDeadline))
}

// limitOf is that of a hold with a limit of its own, of which 0 says that it has none.
func limitOf(m mark, holdDeadline uint64) lease {
	if holdDeadline == 0 {
		return math.MaxInt64
	}
	return lease(m.reaches(holdDeadline))
}

// left is for how long a caller may count on it from the moment at which it sent its request. That was before the request arrived here, so
// it ends no later than it would if both had happened together. Its clock may go faster or slower than the leader's by the factor
// rho, and it is the shorter time that counts.
func (h *Handler) left(c *call, until lease) (int64, error) {
	rho, err := h.drift.rho(c, h)
	if err != nil {
		return 0, err
	}
	return int64(max(0, float64(time.Duration(until)-c.arrived)/rho) / float64(time.Millisecond)), nil
}

// drift knows rho, which operators may change.
type drift struct {
	mu    sync.Mutex
	value float64
	asked time.Duration
}

// driftAge is how old rho may be. gRPC's clients hear of another one when they connect again.
const driftAge = 10 * time.Second

func (d *drift) rho(ctx context.Context, h *Handler) (float64, error) {
	now := h.Clock()
	d.mu.Lock()
	value, fresh := d.value, d.value != 0 && now-d.asked < driftAge
	d.mu.Unlock()
	if fresh {
		return value, nil
	}
	a, err := h.Bookkeeping(ctx, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}})
	if err != nil {
		return 0, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.value, d.asked = 1+float64(a.GetStatus().GetLimits().GetDriftPpm())/1e6, now
	return d.value, nil
}

package web

import (
	"context"
	"math"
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
	rho, err := h.rho(c)
	if err != nil {
		return 0, err
	}
	return int64(max(0, float64(time.Duration(until)-c.arrived)/rho) / float64(time.Millisecond)), nil
}

// rho returns the factor by which clock rates may differ now. Operators may change it.
func (h *Handler) rho(ctx context.Context) (float64, error) {
	if h.DriftPPM != nil {
		return rhoOf(h.DriftPPM()), nil
	}
	a, err := h.Bookkeeping(ctx, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}})
	return rhoOf(a.GetStatus().GetLimits().GetDriftPpm()), err
}

func rhoOf(driftPPM uint64) float64 { return 1 + float64(driftPPM)/1e6 }

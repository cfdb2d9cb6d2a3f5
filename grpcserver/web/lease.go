package web

import (
	"context"
	"math"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// mark is a clock sample. When the server's clock showed at, cluster time was at most stamp.
type mark struct {
	at    time.Duration
	stamp uint64
}

// reaches returns a lower bound for the server's clock at the moment when cluster time reaches
// deadline. Cluster time follows the leader's clock, and pauses while there is no leader.
func (m mark) reaches(deadline uint64) time.Duration {
	if deadline <= m.stamp {
		return m.at
	}
	return m.at + time.Duration(min(deadline-m.stamp, math.MaxInt64/4))
}

// lease is a time on the server's clock until which a session or a hold is guaranteed to last.
type lease time.Duration

// leaseOf returns the lease in the answer to a new request: the session's deadline, or the hold's if
// that is earlier.
func leaseOf(m mark, sessionDeadline, holdDeadline uint64) lease {
	return min(lease(m.reaches(sessionDeadline)), limitOf(m, holdDeadline))
}

// limitOf converts a hold's own deadline to a lease. A deadline of 0 means no limit.
func limitOf(m mark, holdDeadline uint64) lease {
	if holdDeadline == 0 {
		return math.MaxInt64
	}
	return lease(m.reaches(holdDeadline))
}

// left returns the milliseconds for which a caller may rely on a lease, counted from when it sent its
// request. The result is measured from the request's arrival, which is later, so it errs on the safe
// side. It is divided by rho, the bound on the ratio of clock rates, because the caller's clock may run
// slower than the leader's by that factor.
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

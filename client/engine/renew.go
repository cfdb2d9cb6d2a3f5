package engine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// pendingLimit is the hold limit of an unanswered Renew. The server may already have applied it,
// and it may be shorter than the known limit, so the hold must not outlast it.
type pendingLimit struct {
	request   *request // nil once it is abandoned
	sent, end time.Duration
	// closedBy is set when the Renew is abandoned. The Renew cannot take effect after a request with
	// this sequence number or a higher one (see session.watermark).
	closedBy uint64
}

func (p pendingLimit) abandoned() bool { return p.request == nil }

// maxPendingLimits bounds the memory that abandoned renewals take.
const maxPendingLimits = 64

// addPendingLimit must be called before a request is first sent. If the request is a Renew, the
// server may apply its limit at any time from now on.
func (s *session) addPendingLimit(now time.Duration, r *request) {
	renew := r.op.GetRenew()
	if renew == nil {
		return
	}
	h := s.findHold(renew.GetLock(), renew.GetToken())
	if h == nil {
		return
	}
	limit := renew.GetHoldLimitNanos()
	if limit == 0 {
		limit = h.limit
	}
	if limit == 0 {
		return // the Renew sets no limit
	}
	end := now + localDuration(limit, s.e.driftPPM)
	h.pendingLimits = append(h.pendingLimits, pendingLimit{request: r, sent: now, end: end})
	h.armLimit(s.e)
}

// abandonPendingLimit keeps the limit of an abandoned request, if it has one, until a later Renew succeeds.
func (h *hold) abandonPendingLimit(r *request) {
	i := slices.IndexFunc(h.pendingLimits, func(p pendingLimit) bool { return p.request == r })
	if i < 0 {
		return
	}
	oldest := slices.IndexFunc(h.pendingLimits, pendingLimit.abandoned)
	p := &h.pendingLimits[i]
	p.request, p.closedBy = nil, h.s.next
	if len(h.pendingLimits) > maxPendingLimits && oldest >= 0 {
		p.sent = min(p.sent, h.pendingLimits[oldest].sent)
		p.end = min(p.end, h.pendingLimits[oldest].end)
		h.pendingLimits = slices.Delete(h.pendingLimits, oldest, oldest+1)
	}
}

// shortenPendingLimits allows for a drift bound that has risen by ppm.
func (h *hold) shortenPendingLimits(ppm uint64) {
	for i := range h.pendingLimits {
		p := &h.pendingLimits[i]
		p.end = p.sent + localDuration(uint64(p.end-p.sent), ppm)
	}
}

// onRenewAnswer replaces the pending limit of a Renew by its result.
func (h *hold) onRenewAnswer(e *Engine, r *request, a *dlmv1.Answer) {
	h.pendingLimits = slices.DeleteFunc(h.pendingLimits, func(p pendingLimit) bool { return p.request == r })
	if a.GetReason() == dlmv1.Reason_REASON_OK {
		replaced := func(p pendingLimit) bool { return p.abandoned() && p.closedBy <= r.sequence }
		h.pendingLimits = slices.DeleteFunc(h.pendingLimits, replaced)
		h.renewed = true
		h.updateDeadline(a.GetHoldDeadline(), a.GetIndex())
	}
	h.armLimit(e)
}

// updateDeadline keeps the deadline that was logged last, in whatever order the answers arrive.
func (h *hold) updateDeadline(deadline, index uint64) {
	earlier := deadline != 0 && (h.deadline == 0 || deadline < h.deadline)
	switch {
	case index > h.index:
		h.deadline, h.index = deadline, index
	case index == h.index && earlier:
		h.deadline = deadline // the order within one log entry is unknown, and the earlier is safe
	}
}

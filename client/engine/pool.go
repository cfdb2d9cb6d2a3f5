package engine

import dlmv1 "dlm/api/dlm/v1"

// PoolsUnsupported returns the error for a request about a pool that got REASON_UNSUPPORTED. An older
// server itself can only say that it does not know a field. The answer may be nil.
func PoolsUnsupported(a *dlmv1.Answer) *Error {
	const detail = "pools are not available until all servers are upgraded to 0.7 or later"
	return &Error{Reason: dlmv1.Reason_REASON_UNSUPPORTED, Detail: detail, Answer: a}
}

// acquireError is answerError for the answer to an acquire.
func (e *Engine) acquireError(r *request, a *dlmv1.Answer) error {
	if e.lacksComparisons(r, a) {
		return &Error{Reason: dlmv1.Reason_REASON_UNSUPPORTED, Detail: dlmv1.ComparisonsUnsupported, Answer: a}
	}
	if a.GetReason() == dlmv1.Reason_REASON_UNSUPPORTED && r.op.GetAcquire().GetSelector() != "" {
		return NamedSlotsUnsupported(a)
	}
	if a.GetReason() == dlmv1.Reason_REASON_UNSUPPORTED && r.op.GetAcquire().GetPool() {
		return PoolsUnsupported(a)
	}
	return answerError(a)
}

// refusedByPool reports whether an acquire has failed because of a pool, or because the cluster has none.
// Waiting for the session's own holds would not help then.
func (r *request) refusedByPool(a *dlmv1.Answer) bool {
	switch a.GetReason() {
	case dlmv1.Reason_REASON_UNSUPPORTED:
		return r.op.GetAcquire().GetPool()
	case dlmv1.Reason_REASON_OTHER_PERMITS:
		return r.op.GetAcquire().GetPool() || r.placed // other semaphores refuse only on arrival
	}
	return false
}

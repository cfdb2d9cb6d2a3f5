package check

import dlmv1 "dlm/api/dlm/v1"

// staleRefusals holds the refusals from deposed leaders that do not know it yet. Such a leader sees
// an old request window, which may be full. That violates no guarantee: the client finds the new
// leader and retries.
type staleRefusals map[staleRefusal]bool

type staleRefusal struct{ session, sequence uint64 }

// Sent records a response that a server sends.
func (r staleRefusals) Sent(a *dlmv1.Answer, deposed bool) {
	if deposed && isWindowFull(a) {
		r[staleRefusal{a.GetSession(), a.GetSequence()}] = true
	}
}

// Has reports whether a response is such a refusal.
func (r staleRefusals) Has(a *dlmv1.Answer) bool {
	return isWindowFull(a) && r[staleRefusal{a.GetSession(), a.GetSequence()}]
}

func isWindowFull(a *dlmv1.Answer) bool {
	return a.GetIndex() == 0 && a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL
}

package check

import dlmv1 "dlm/api/dlm/v1"

// StaleRefusals are the answers of servers that lead no more and do not know it: the window that one of them sees is an old one, and may be full.
// That breaks no promise, since the client finds the leader and asks it.
type StaleRefusals map[staleRefusal]bool

type staleRefusal struct{ session, sequence uint64 }

// Leaves notes an answer that leaves a server.
func (r StaleRefusals) Leaves(a *dlmv1.Answer, deposed bool) {
	if deposed && a.GetIndex() == 0 && a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL {
		r[staleRefusal{a.GetSession(), a.GetSequence()}] = true
	}
}

func (r StaleRefusals) Has(a *dlmv1.Answer) bool {
	return a.GetIndex() == 0 && a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL && r[staleRefusal{a.GetSession(), a.GetSequence()}]
}

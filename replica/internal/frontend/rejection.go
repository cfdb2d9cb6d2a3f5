package frontend

import dlmv1 "dlm/api/dlm/v1"

// The leader rejects two kinds of request permanently, without logging them: one that needs a newer
// batch version, and one whose client lacks the operate permission (operator.go). A deposed leader must
// not do that: its successor may have logged the request, after the cluster was upgraded or the
// permission was granted. So such a rejection waits like a read, until a quorum has confirmed that this
// member still leads.

// queueRejection puts a request that this leader would reject into the queue of reads, where it waits
// for that confirmation.
func (f *Frontend) queueRejection(id uint64, r *dlmv1.Request) {
	q, memory := &f.reads, r.Footprint()
	if q.count >= f.cfg.MaxPending || !f.hasMemoryForRead(memory) {
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, "too many reads are pending")
		return
	}
	q.fresh = append(q.fresh, readRequest{conn: id, rejected: r, memory: memory})
	q.count++
	q.memory += memory
}

// reject answers a request from queueRejection. If the cause has gone meanwhile, another copy of the
// request may be in the log, so the client has to retry.
func (f *Frontend) reject(id uint64, r *dlmv1.Request) {
	if why := f.whyMayNotSend(f.conns.principal(id), r); why != "" {
		f.conns.answer(id, f.core.Deny(r, why))
		return
	}
	reason, detail := f.host.Admit(r)
	if reason != dlmv1.Reason_REASON_UNSUPPORTED {
		reason = dlmv1.Reason_REASON_OVERLOADED
		detail = "the cluster's version or rules have just changed; send the request again"
	}
	f.refuse(id, r, reason, detail)
}

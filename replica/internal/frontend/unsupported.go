package frontend

import dlmv1 "dlm/api/dlm/v1"

// Clients take REASON_UNSUPPORTED as final. A deposed leader must not say it: the upgrade may be
// complete, and its successor may have logged the request. So this refusal waits like a read, until a
// quorum has confirmed that this member still leads.

// queueUnsupported takes a request that needs a newer batch version than this leader writes.
func (f *Frontend) queueUnsupported(id uint64, r *dlmv1.Request) {
	q, memory := &f.reads, r.Footprint()
	if q.count >= f.cfg.MaxPending || !f.hasMemoryForRead(memory) {
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, "too many reads are pending")
		return
	}
	q.fresh = append(q.fresh, readRequest{conn: id, unsupported: r, memory: memory})
	q.count++
	q.memory += memory
}

// refuseUnsupported answers a request from queueUnsupported. If the upgrade has been completed
// meanwhile, another copy may be in the log, and the client has to retry.
func (f *Frontend) refuseUnsupported(id uint64, r *dlmv1.Request) {
	reason, detail := f.host.Admit(r)
	if reason != dlmv1.Reason_REASON_UNSUPPORTED {
		reason, detail = dlmv1.Reason_REASON_OVERLOADED, "the cluster has just been upgraded; send the request again"
	}
	f.refuse(id, r, reason, detail)
}

package engine

import (
	"fmt"

	dlmv1 "dlm/api/dlm/v1"
)

// The engine begins no session in a cluster whose log format is too old. Reads need no session, and
// are not checked.
//
// The first hello cannot decide that. An upgraded cluster reports its new format only once it has
// logged an entry, in a hello that follows the answers to that entry. So the first answer under an
// old format makes the call start over, and only the second one fails it.
//
// A takeover's first attempt only learns which instance it must replace, and the check uses that answer.
// So a takeover that fails the check has fenced nobody, and the session stays with its current instance.

// OldestVersion is the oldest Hello.batch_version with which the engine begins a session.
const OldestVersion = 9

var errTooOld = &Error{
	Reason: dlmv1.Reason_REASON_UNSUPPORTED,
	Detail: fmt.Sprintf("the cluster's log format is older than %d, which this client needs; "+
		"upgrade all servers to 0.12 or later, without --compatible-with", OldestVersion),
}

// isFromOldCluster reports whether an answer would let an open or a takeover proceed in a cluster
// that is too old.
func (e *Engine) isFromOldCluster(r *request, a *dlmv1.Answer) bool {
	if e.batchVersion >= OldestVersion || r.call == nil {
		return false
	}
	return a.GetReason() == dlmv1.Reason_REASON_OK || a.GetReason() == dlmv1.Reason_REASON_INSTANCE_FENCED
}

// onOldCluster handles an answer for which isFromOldCluster is true: it repeats the call once, and then
// fails it. A session that an open has created is closed.
func (e *Engine) onOldCluster(r *request, a *dlmv1.Answer) {
	if !r.startedOver {
		e.startOver(r, a, 0)
		return
	}
	e.complete(r.call, Completion{Session: r.session, Err: errTooOld})
	e.dropRequest(r)
	if r.kind == kindOpen {
		e.closeUnused(r, a)
	}
}

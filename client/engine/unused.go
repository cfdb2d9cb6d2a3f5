package engine

import (
	"encoding/hex"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Unused precedes Refused if a leader has marked a connection's credentials as expired and used by no
// session. cluster is that leader's cluster ID, in hexadecimal. The sessions end once every version that
// they may remember has got the mark.
func (e *Engine) Unused(now time.Duration, conn uint64, cluster string) {
	e.advance(now)
	if cluster != hex.EncodeToString(e.cluster) || !e.router.Unused(conn) {
		return
	}
	e.loseSessions(&Error{
		Reason: dlmv1.Reason_REASON_SESSION_ENDED,
		Detail: "it has ended, and the server does not tell an expired token why",
	})
}

package engine

import (
	"encoding/hex"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Unused reports that a leader has refused a connection's access token because it has expired and no
// session uses it. Call it before Refused. cluster is that leader's cluster ID, in hexadecimal. Once
// every token that the engine's sessions may have last used was refused in this way, those sessions no
// longer exist on the server, and the engine ends them.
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

package model

import (
	"fmt"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/spec"
)

// callerExpired reports whether the date of the entry has reached that of the caller's token.
func (l *Log) callerExpired() bool { return l.callerExpiredIn(l.Rights.text) }

func (l *Log) callerExpiredIn(rights string) bool {
	_, id, byToken := strings.Cut(l.Rights.caller, "\x00")
	if !byToken {
		return false
	}
	for line := range strings.SplitSeq(rights, "\n") {
		_, date, dated := strings.Cut(line, "@expires=")
		if dated && strings.Contains(line, " token "+id) {
			l.report.Checked("G6 expiring tokens")
			var minutes, seconds uint64
			_, _ = fmt.Sscanf(date, spec.ExpiryFormat, &minutes, &seconds)
			return l.date == 0 || l.date/1000 >= 60*minutes+seconds
		}
	}
	return false
}

// isUnremembered reports whether the caller's token has expired, and the session last used another.
func (l *Log) isUnremembered(s *Session) bool { return s.who != l.Rights.caller && l.callerExpired() }

// isAdministrative reports whether a request concerns more than its own session and its locks.
func isAdministrative(r *dlmv1.Request) bool {
	switch r.GetOp().(type) {
	case *dlmv1.Request_Revoke, *dlmv1.Request_RevokeSession, *dlmv1.Request_ChangePool,
		*dlmv1.Request_SetLimits, *dlmv1.Request_SetRights:
		return true
	}
	return false
}

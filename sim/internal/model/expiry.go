package model

import dlmv1 "dlm/api/dlm/v1"

// callerExpired reports whether the date of the entry has reached that of the caller's token.
func (l *Log) callerExpired() bool { return l.callerExpiredIn(l.Rights.text) }

func (l *Log) callerExpiredIn(rights string) bool {
	by := l.credential()
	by.rights = rights
	if _, dated := by.expiry(); dated {
		l.report.Checked("G6 expiring tokens")
	}
	return by.expired()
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

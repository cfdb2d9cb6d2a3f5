package core

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

// Administrative requests need a session, and the operator must get one when something is wrong. An
// operator session (see dlmv1.OperatorKey) therefore depends on no limit or quota that could deny it.
// In return it cannot acquire locks, so it cannot be used to evade those limits.

const (
	// operatorReserve is how many operator sessions each credential with the operate permission may
	// have regardless of limits and quotas. Each credential has its own reserve, so neither another
	// client nor a withdrawn access token can use it up.
	operatorReserve = 16
	// operatorTTL replaces the default TTL, which may be too short to use or too long to wait for.
	operatorTTL = uint64(30 * time.Second)
)

func (c *Core) isOperatorKey(key []byte) bool {
	return c.has(operatorSessions) && dlmv1.IsOperatorKey(key)
}

func (c *Core) mayOperate(caller string) bool {
	return c.authorize(caller, permission.Need{Verb: permission.Operate}).Reason == dlmv1.Reason_REASON_OK
}

// fitsOperatorReserve reports whether the session can be opened from the caller's reserve.
func (c *Core) fitsOperatorReserve(op *dlmv1.Open) bool {
	return c.isOperatorKey(op.Key) && c.sessions.operators[c.caller] < operatorReserve && c.mayOperate(c.caller)
}

// Administrative reports whether the request is an operator's, and opens an operator session or uses
// one for administration. The request quota does not apply to it.
func (c *Core) Administrative(caller string, r *dlmv1.Request) bool {
	key := r.GetOpen().GetKey()
	switch r.GetOp().(type) {
	case *dlmv1.Request_SetLimits, *dlmv1.Request_SetRights, *dlmv1.Request_ChangePool,
		*dlmv1.Request_Revoke, *dlmv1.Request_RevokeSession:
		if s := c.sessions.byID[r.GetSession()]; s != nil {
			key = s.openKey[:]
		}
	}
	return c.isOperatorKey(key) && c.mayOperate(caller)
}

// AdministrativeRead reports whether an operator makes one of the reads that precede a revocation, or a
// change of permissions or limits. The request quota does not apply to it.
func (c *Core) AdministrativeRead(caller string, r *dlmv1.Read) bool {
	if r.GetGetRights() == nil && r.GetGetStatus() == nil && r.GetGetLock() == nil {
		return false
	}
	// Without restrictions every client may operate, and the quota would apply to none.
	return c.Restricted() && c.mayOperate(caller)
}

// countOperator adds n to the operator sessions of s's credential, if s is an operator session.
func (t *sessionTable) countOperator(s *session, n int) {
	if dlmv1.IsOperatorKey(s.openKey[:]) {
		addCount(t.operators, s.who, n)
	}
}

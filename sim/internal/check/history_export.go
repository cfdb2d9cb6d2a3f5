package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/history"
)

// History returns what the clients have seen, for package linear.
func (s *Suite) History() history.History {
	h := s.recorder
	all := history.History{Ops: h.observed}
	for _, c := range h.calls {
		if op, ok := h.fencedOp(c); ok {
			all.Ops = append(all.Ops, op)
		}
	}
	recorded := all.Ops
	for _, token := range h.tokens {
		hold := h.holds[token]
		if hold.unclaimed {
			all.Ops = append(all.Ops, history.Op{
				Kind: history.Grant, Client: -1, Call: int64(hold.requestedAt),
				Return:  grantedBy(token, h.observed, recorded[len(h.observed):]),
				Session: hold.session, Lock: hold.lock, Token: token, Shared: hold.shared,
			})
		}
		ends, revoked := h.earliestEnd(token, hold)
		all.Holds = append(all.Holds, history.Hold{
			Token: token, Session: hold.session, Lock: hold.lock, Shared: hold.shared,
			Ends: int64(ends), RevokeFrom: int64(revoked),
		})
	}
	return all
}

// grantedBy returns the first return of an operation that proves a token's grant, or history.Never.
func grantedBy(token uint64, reads, fenced []history.Op) int64 {
	at := int64(history.Never)
	for _, op := range reads {
		if slices.ContainsFunc(op.Holders, func(h history.Holder) bool { return h.Token == token }) {
			at = min(at, op.Return)
		}
	}
	for _, op := range fenced {
		if op.Token == token && (modifiesFile(op) || op.Kind == history.Current) {
			at = min(at, op.Return)
		}
	}
	return at
}

func modifiesFile(op history.Op) bool { return op.Kind == history.Append || op.Kind == history.Delete }

// fencedOp converts a call that was made under a token. It returns false if the call proves nothing.
func (h *historyRecorder) fencedOp(c *pastCall) (op history.Op, ok bool) {
	switch r := c.request.GetOp().(type) {
	case *dlmv1.Request_Release:
		op = history.Op{Kind: history.Release, Lock: r.Release.GetLock(), Token: r.Release.GetToken()}
	case *dlmv1.Request_Renew:
		op = history.Op{Kind: history.Current, Lock: r.Renew.GetLock(), Token: r.Renew.GetToken()}
	case *dlmv1.Request_Append:
		op = history.Op{Kind: history.Append, Lock: r.Append.GetLock(), Token: r.Append.GetToken()}
		op.File, op.Data = r.Append.GetFile(), r.Append.GetData()
		op.Offset, op.Length = c.answer.GetOffset(), c.answer.GetLength()
	case *dlmv1.Request_Delete:
		op = history.Op{Kind: history.Delete, Lock: r.Delete.GetLock(), Token: r.Delete.GetToken()}
		op.File = r.Delete.GetFile()
	default:
		return op, false
	}
	op = c.stamp(op)
	hold := h.holds[op.Token]
	ownToken := hold != nil && hold.session == c.Session && hold.lock == op.Lock
	if c.answer == nil { // it may take effect at any later time
		op.Return = history.Never
		return op, ownToken && modifiesFile(op)
	}
	switch c.answer.GetReason() {
	case dlmv1.Reason_REASON_OK:
		if op.Kind == history.Release && c.answer.GetHoldDeadline() != 0 {
			op.Kind = history.Current // an old cluster keeps a minimum hold time through a hold limit
		}
		return op, true
	case dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT:
		op.Kind, op.File, op.Data = history.Refused, "", nil
		op.Revoked = c.answer.GetReason() == dlmv1.Reason_REASON_LOCK_REVOKED
		return op, ownToken
	}
	return op, false
}

// shortest returns the least true time in which a server's clock can count d.
func (h *historyRecorder) shortest(d time.Duration) time.Duration {
	return time.Duration(float64(d)/(1+float64(h.Config.RateBound())/1e6)) - time.Microsecond
}

// earliestExpiry bounds from below when time, or the client's own decision, can have ended a hold.
func (h *historyRecorder) earliestExpiry(token uint64, hold *pastHold) time.Duration {
	end := max(h.renewedAt[hold.session], hold.requestedAt) + h.shortest(h.ttl[hold.session])
	if hold.limit > 0 {
		end = min(end, hold.requestedAt+h.shortest(time.Duration(hold.limit)))
	}
	if hold.unclaimed || hold.replacement {
		end = hold.requestedAt
	}
	if at, ok := h.holdLostAt[token]; ok {
		end = min(end, at)
	}
	if at, ok := h.sessionLostAt[hold.session]; ok {
		end = min(end, at)
	}
	return end
}

// earliestEnd bounds from below when a hold can have ended, and when it can have been revoked.
func (h *historyRecorder) earliestEnd(token uint64, hold *pastHold) (end, revoked time.Duration) {
	end, revoked = h.earliestExpiry(token, hold), history.Never
	for _, c := range h.calls {
		// A renewal can shorten the hold limit, and may have taken effect without an answer.
		if renew := c.request.GetRenew(); renew.GetHoldLimitNanos() > 0 && renew.GetToken() == token {
			end = min(end, c.Began+h.shortest(time.Duration(renew.GetHoldLimitNanos())))
		}
		answeredBefore := c.answer != nil && c.ended < hold.requestedAt
		if answeredBefore || !c.canEnd(token, hold) {
			continue
		}
		from := max(c.Began, hold.requestedAt)
		end = min(end, from)
		if c.request.GetRevoke() != nil || c.request.GetRevokeSession() != nil {
			revoked = min(revoked, from)
		}
	}
	return end, revoked
}

func (c *pastCall) canEnd(token uint64, hold *pastHold) bool {
	switch r := c.request.GetOp().(type) {
	case *dlmv1.Request_Release:
		return r.Release.GetToken() == token
	case *dlmv1.Request_Acquire:
		return r.Acquire.GetReplaces() == token
	case *dlmv1.Request_Close:
		return c.Session == hold.session
	case *dlmv1.Request_Revoke:
		return r.Revoke.GetLock() == hold.lock
	case *dlmv1.Request_RevokeSession:
		return r.RevokeSession.GetSession() == hold.session
	}
	return false
}

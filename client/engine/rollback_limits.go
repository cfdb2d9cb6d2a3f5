package engine

import (
	"math"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// limitCheck compares a session's hold limits with the cluster's after a reattach. A cluster that has
// restarted from older data (a rollback) may have forgotten a Renew. The checks in rollback.go miss that
// if another request of the session was logged before the reattach.
type limitCheck struct {
	s     *session
	known uint64   // a limit from after this log index may be newer than what the cluster lists
	after uint64   // the holds up to this token have been compared
	read  *request // for the next page, or nil
}

// checkLimits starts a limitCheck, with the holds in the answer to a reattach as its first page.
func (s *session) checkLimits(a *dlmv1.Answer) {
	s.limitCheck.stop()
	s.limitCheck = limitCheck{s: s, known: s.atReattach.index}
	s.limitCheck.compare(a.GetIndex(), a.GetHolds(), a.GetMoreHolds())
}

func (c *limitCheck) stop() {
	if c.read != nil {
		c.s.e.dropRequest(c.read)
	}
}

// onPage handles a further page of holds. It ignores a denial, which leads to another connection and so
// to another check.
func (c *limitCheck) onPage(a *dlmv1.ReadAnswer) {
	if a.GetReason() == dlmv1.Reason_REASON_OK {
		c.compare(a.GetIndex(), a.GetHolds(), a.GetMore())
	}
}

// compare checks one page of the cluster's holds, which are in the order of their tokens. It reads the
// next page only if a hold that has been renewed is still unchecked.
func (c *limitCheck) compare(index uint64, page []*dlmv1.Hold, more bool) {
	s, from := c.s, c.after
	deadlines := make(map[uint64]uint64, len(page))
	var last *dlmv1.Hold
	for _, last = range page {
		deadlines[last.GetToken()] = last.GetHoldDeadline()
		c.after = last.GetToken()
	}
	if !more {
		c.after = math.MaxUint64
	}
	unchecked := slices.DeleteFunc(sortedKeys(s.holds), func(token uint64) bool {
		return token <= from || s.holds[token].index > c.known
	})
	for _, token := range unchecked {
		h := s.holds[token]
		switch deadline, listed := deadlines[token]; {
		case listed:
			h.lowerDeadline(deadline, index)
		case !h.renewed:
		case token > c.after:
			c.readAfter(last)
			return
		case !h.changing():
			// The cluster does not list the hold, so it has ended. If it was revoked, the answer to a
			// keep-alive can still report that before the lease as of the reattach is over.
			h.lowerDeadline(s.atReattach.deadline, index)
		}
	}
}

func (c *limitCheck) readAfter(last *dlmv1.Hold) {
	e := c.s.e
	list := &dlmv1.ListHolds{Session: c.s.id, After: &dlmv1.Hold{Lock: last.GetLock(), Token: c.after}}
	c.read = &request{
		kind: kindRead, class: classRead, s: c.s, size: opSize(nil) + len(last.GetLock()),
		read: &dlmv1.Read{Id: e.rng.Uint64(), Op: &dlmv1.Read_ListHolds{ListHolds: list}},
	}
	e.reads[c.read.read.GetId()] = c.read
	e.makeReady(c.read)
}

// lowerDeadline adopts the hold's deadline as the cluster has it at a log index, if that is earlier than
// the known one.
func (h *hold) lowerDeadline(deadline, index uint64) {
	h.index = min(h.index, index-1) // after a rollback, the next Renew's answer may have a lower index
	before := h.deadline
	h.updateDeadline(deadline, h.index)
	if h.deadline != before {
		h.s.e.leaseCorrections++
	}
	h.armLimit(h.s.e)
}

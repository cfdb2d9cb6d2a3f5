package core

import (
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// Only the holder knows how its work ended. A lease expires earlier on its clock than here, and it
// stops working earlier still. So a Release or a Close says how each hold ended, and the history, the
// events and the lock-delay follow from that. Without an Ending, the hold counts as finished.

// declaredLoss is how the history and the events name a loss that a holder declares.
type declaredLoss struct {
	end    dlmv1.EndedHold_End
	reason dlmv1.Reason
}

var declaredLosses = [...]declaredLoss{
	dlmv1.Ending_KIND_LEASE:      {dlmv1.EndedHold_END_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_EXPIRED},
	dlmv1.Ending_KIND_HOLD_LIMIT: {dlmv1.EndedHold_END_HOLD_LIMIT, dlmv1.Reason_REASON_HOLD_LIMIT},
	dlmv1.Ending_KIND_ABORTED:    {dlmv1.EndedHold_END_ABORTED, dlmv1.Reason_REASON_ABORTED},
}

// endAsDeclared ends a valid hold as its holder says. released is how the history names a hold that
// was finished. The ending may be nil.
func (c *Core) endAsDeclared(h *hold, ending *dlmv1.Ending, released dlmv1.EndedHold_End) {
	c.storeExit(h, ending)
	c.markSlots(h, ending)
	if ending.IsLoss() {
		loss := declaredLosses[ending.Kind]
		c.holdEvent(EventLost, h, loss.reason, 0)
		c.events[len(c.events)-1].GivenUp = true
		if record := c.record(h, loss.end, 0); record != nil {
			record.GivenUp = true
		}
		c.endHold(h, holdLost)
		return
	}
	c.holdEvent(EventReleased, h, dlmv1.Reason_REASON_OK, 0)
	if keep := ending.GetKeepNanos(); keep != 0 {
		c.record(h, released, 0) // however short it was, people ask whether a scheduled job has run
		c.endOrKeep(h, holdReleased, c.allowedMinimum(h, keep))
		return
	}
	c.recordRelease(h, released)
	c.endHold(h, holdReleased)
}

// storeExit stores the exit status of an ending with a valid hold, if it has one.
func (c *Core) storeExit(h *hold, ending *dlmv1.Ending) {
	if ending.HasExitStatus() {
		c.changeOptions(h).exit = exitReport{status: *ending.ExitStatus, state: exitReported}
	}
}

// amendRecord adds the exit status of an ending to the record of a hold that was lost before.
func (c *Core) amendRecord(s *session, token uint64, ending *dlmv1.Ending) {
	if !ending.HasExitStatus() {
		return
	}
	r := c.history.find(token)
	if r != nil && r.Session == s.id && r.lost {
		r.EndedHold = proto.CloneOf(r.EndedHold)
		r.ExitStatus = new(*ending.ExitStatus)
	}
}

// closingHolds yields the endings of a Close, for tokens in ascending order.
type closingHolds struct {
	listed []*dlmv1.Close_Hold
	others *dlmv1.Ending
}

func (x *closingHolds) endingOf(token uint64) *dlmv1.Ending {
	for len(x.listed) > 0 && x.listed[0].Token < token {
		x.listed = x.listed[1:]
	}
	if len(x.listed) > 0 && x.listed[0].Token == token {
		return x.listed[0].Ending
	}
	return x.others
}

func (c *Core) checkRelease(m *dlmv1.Release) rejection {
	if f := c.checkLock(m.Lock); f.reason != dlmv1.Reason_REASON_OK || m.Ending == nil {
		return f
	}
	if m.To != 0 && (m.Ending.IsLoss() || m.Ending.KeepNanos != 0) {
		return invalid("a hold that is handed over can be neither given up nor kept")
	}
	return checkEnding(m.Ending)
}

func checkClose(m *dlmv1.Close) rejection {
	if len(m.Holds) > dlmv1.MaxCloseHolds {
		return invalid("the Close lists %d holds, at most %d are allowed", len(m.Holds), dlmv1.MaxCloseHolds)
	}
	previous := uint64(0)
	for _, h := range m.Holds {
		if h.GetToken() <= previous {
			return invalid("the tokens of a Close must ascend: got %d after %d", h.GetToken(), previous)
		}
		if !h.Understood() {
			return unsupported("a hold of the Close has a field that this version does not know")
		}
		if f := checkEnding(h.Ending); f.reason != dlmv1.Reason_REASON_OK {
			return f
		}
		previous = h.Token
	}
	return checkEnding(m.Ending)
}

// checkEnding accepts nil. It depends on no limit, because a rejected release would leave a lock held.
func checkEnding(m *dlmv1.Ending) rejection {
	switch {
	case m == nil:
	case !m.Understood():
		return unsupported("the ending has a field that this version does not know")
	case m.Kind < 0 || int(m.Kind) >= len(declaredLosses):
		return unsupported("unknown kind of ending %d", m.Kind)
	case m.IsLoss() && m.KeepNanos != 0:
		return invalid("a hold that is given up cannot be kept")
	case m.Why != "" && !m.Disable:
		return invalid("an ending has a reason only if it disables slots")
	case m.Why != "":
		return checkSlotReason(m.Why)
	}
	return rejection{}
}

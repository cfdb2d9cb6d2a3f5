package trace

import (
	"fmt"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// opKeepAlive is Event.What for a keep-alive, the most frequent request.
const opKeepAlive = "keep-alive"

// requestName returns the name of a request's operation.
func requestName(r *dlmv1.Request) string {
	switch r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return "open"
	case *dlmv1.Request_Attach:
		return "attach"
	case *dlmv1.Request_KeepAlive:
		return opKeepAlive
	case *dlmv1.Request_Close:
		return "close"
	case *dlmv1.Request_Acquire:
		return "acquire"
	case *dlmv1.Request_Cancel:
		return "cancel"
	case *dlmv1.Request_Release:
		return "release"
	case *dlmv1.Request_Renew:
		return "renew"
	case *dlmv1.Request_Revoke:
		return "revoke"
	case *dlmv1.Request_RevokeSession:
		return "revoke session"
	case *dlmv1.Request_Append:
		return "append"
	case *dlmv1.Request_Delete:
		return "delete"
	case *dlmv1.Request_ChangePool:
		return "change pool"
	case *dlmv1.Request_DisableHeld:
		return "disable the slots"
	}
	return strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", r.GetOp()), "*dlmv1.Request_"))
}

// describeRequest describes a request, with its session and sequence.
func describeRequest(r *dlmv1.Request) string {
	s := requestName(r)
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return s + " a session, TTL " + spanText(op.Open.GetTtlNanos())
	case *dlmv1.Request_ChangePool:
		p := op.ChangePool
		s += fmt.Sprintf(" %s: %v %d", p.GetPool(), p.GetKind(), p.GetSize()+p.GetSlot())
		if p.ListsSlots() {
			s += fmt.Sprint(", ", p.GetSlots(), p.GetNames())
		}
		if p.NeedsReasons() {
			s += fmt.Sprintf(", %v, selector %q, whole pool %t", p.GetRemoves(), p.GetSelector(), p.GetWholePool())
		}
		if p.GetWhy() != "" {
			s += fmt.Sprintf(", why %q", p.GetWhy())
		}
		if p.GetMerge() {
			s += ", merge"
		}
		for _, slot := range p.GetInventory() {
			s += fmt.Sprintf(", %s (%s)", slot.GetName(), slot.GetAttributes())
		}
	case *dlmv1.Request_Attach:
		return fmt.Sprintf("%s to session %d in place of instance %d", s, r.GetSession(), op.Attach.GetReplaces())
	case *dlmv1.Request_Acquire:
		a := op.Acquire
		s += " " + a.GetLock() + " " + modeText(a.GetMode() == dlmv1.Mode_MODE_SHARED)
		if a.GetPermits() > 0 {
			s += fmt.Sprintf(", %d of %d permits", max(a.GetWeight(), 1), a.GetPermits())
		}
		if a.GetPool() {
			s += fmt.Sprintf(", %d of the pool's slots", max(a.GetWeight(), 1))
		}
		if a.GetSelector() != "" {
			s += " with " + a.GetSelector()
		}
		if a.GetEvenDisabled() {
			s += ", even if disabled"
		}
		if len(a.GetAlso()) > 0 {
			s += ", together with " + strings.Join(a.GetAlso(), ", ")
		}
		if a.GetReplaces() != 0 {
			s += fmt.Sprintf(", in place of token %d", a.GetReplaces())
		}
		switch {
		case a.WaitNanos == nil:
		case a.GetWaitNanos() == 0:
			s += ", try"
		default:
			s += ", wait " + spanText(a.GetWaitNanos())
		}
		if n := a.GetHoldLimitNanos(); n > 0 {
			s += ", hold limit " + spanText(n)
		}
		if n := a.GetMinHoldNanos(); n > 0 {
			s += ", at least " + spanText(n)
		}
		if n := a.GetLockDelayNanos(); n > 0 {
			s += ", lock-delay " + spanText(n)
		}
	case *dlmv1.Request_Cancel:
		s += fmt.Sprintf(" #%d", op.Cancel.GetSequence())
	case *dlmv1.Request_Release:
		s += fmt.Sprintf(" %s, token %d", op.Release.GetLock(), op.Release.GetToken())
		if to := op.Release.GetTo(); to != 0 {
			s += fmt.Sprintf(", in favour of session %d", to)
		}
		s += endingText(op.Release.GetEnding())
	case *dlmv1.Request_Close:
		s += endingText(op.Close.GetEnding())
		for _, h := range op.Close.GetHolds() {
			s += fmt.Sprintf("; token %d%s", h.GetToken(), endingText(h.GetEnding()))
		}
	case *dlmv1.Request_ReportExit:
		s += fmt.Sprintf(" %d under %s, token %d",
			op.ReportExit.GetStatus(), op.ReportExit.GetLock(), op.ReportExit.GetToken())
	case *dlmv1.Request_DisableHeld:
		s += fmt.Sprintf(" of %s, token %d, why %q", op.DisableHeld.GetLock(), op.DisableHeld.GetToken(), op.DisableHeld.GetWhy())
	case *dlmv1.Request_SetValue:
		s += fmt.Sprintf(" of %s, token %d", op.SetValue.GetLock(), op.SetValue.GetToken())
	case *dlmv1.Request_Renew:
		s += fmt.Sprintf(" %s, token %d", op.Renew.GetLock(), op.Renew.GetToken())
		if n := op.Renew.GetHoldLimitNanos(); n > 0 {
			s += ", hold limit " + spanText(n)
		} else {
			s += ", the acquire's hold limit"
		}
	case *dlmv1.Request_Revoke:
		s += " " + op.Revoke.GetLock()
		if token := op.Revoke.GetToken(); token != 0 {
			s += fmt.Sprintf(", token %d", token)
		}
		s += atOnceText(op.Revoke.GetNow())
	case *dlmv1.Request_RevokeSession:
		s += fmt.Sprintf(" %d%s", op.RevokeSession.GetSession(), atOnceText(op.RevokeSession.GetNow()))
	case *dlmv1.Request_Append:
		a := op.Append
		s += fmt.Sprintf(" %d bytes to %s under %s, token %d", len(a.GetData()), a.GetFile(), a.GetLock(), a.GetToken())
	case *dlmv1.Request_Delete:
		s += fmt.Sprintf(" %s under %s, token %d", op.Delete.GetFile(), op.Delete.GetLock(), op.Delete.GetToken())
	}
	if r.GetSequence() != 0 {
		s += " (" + sequenceText(r.GetSession(), r.GetSequence()) + ")"
	}
	return s
}

func sequenceText(session, sequence uint64) string {
	return fmt.Sprintf("session %d #%d", session, sequence)
}

func modeText(shared bool) string {
	if shared {
		return "shared"
	}
	return "exclusive"
}

func atOnceText(now bool) string {
	if now {
		return ", at once"
	}
	return ""
}

func spanText(nanos uint64) string {
	return time.Duration(nanos).Round(100 * time.Microsecond).String()
}

// describeAnswer describes a response, with its session and sequence.
func describeAnswer(a *dlmv1.Answer) string {
	s := resultText(a)
	if a.GetSequence() != 0 {
		return sequenceText(a.GetSession(), a.GetSequence()) + ": " + s
	}
	return fmt.Sprintf("session %d: %s", a.GetSession(), s)
}

// resultText describes a response, without its session and sequence.
func resultText(a *dlmv1.Answer) string {
	s := reasonText(a.GetReason())
	if a.GetToken() != 0 {
		s += fmt.Sprintf(", token %d", a.GetToken())
	}
	s += untilText(a.GetHoldDeadline())
	for _, h := range a.GetHolds() {
		s += fmt.Sprintf(", holds %s %s (token %d%s)",
			h.GetLock(), modeText(h.GetMode() == dlmv1.Mode_MODE_SHARED), h.GetToken(), untilText(h.GetHoldDeadline()))
	}
	for _, l := range a.GetLosses() {
		s += fmt.Sprintf(", %s (token %d) %s", l.GetLock(), l.GetToken(), reasonText(l.GetReason()))
	}
	if a.GetIndex() == 0 {
		s += ", not logged"
	}
	return s
}

// untilText describes the deadline of a hold, or returns "" if it has none.
func untilText(deadline uint64) string {
	if deadline == 0 {
		return ""
	}
	return ", until " + stampText(deadline)
}

// stampText formats a cluster time.
func stampText(stamp uint64) string { return fmt.Sprintf("stamp %.6f", time.Duration(stamp).Seconds()) }

// readText describes the response to a read. r is nil if the read is unknown.
func readText(r *dlmv1.Read, a *dlmv1.ReadAnswer) string {
	s := reasonText(a.GetReason())
	if op := r.GetCheckToken(); op != nil && a.GetReason() == dlmv1.Reason_REASON_OK {
		is := "is not current"
		if a.GetCurrent() {
			is = "is current"
		}
		s = fmt.Sprintf("token %d %s", op.GetToken(), is)
	}
	if a.GetIndex() != 0 {
		s += fmt.Sprintf(", at position %d", a.GetIndex())
	}
	return s
}

// reasonText formats a reason: REASON_WAIT_TIMEOUT becomes "wait timeout".
func reasonText(r dlmv1.Reason) string {
	if r == dlmv1.Reason_REASON_OK {
		return "OK"
	}
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(r.String(), "REASON_"), "_", " "))
}

// describeNotice describes a notice.
func describeNotice(n *dlmv1.Notice) string {
	s := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(n.GetKind().String(), "KIND_"), "_", " "))
	if n.GetLock() != "" {
		s += ": " + n.GetLock()
	}
	if n.GetToken() != 0 {
		s += fmt.Sprintf(", token %d", n.GetToken())
	}
	if n.GetReason() != dlmv1.Reason_REASON_OK {
		s += ", " + reasonText(n.GetReason())
	}
	if n.GetSequence() != 0 {
		return sequenceText(n.GetSession(), n.GetSequence()) + " " + s
	}
	return fmt.Sprintf("session %d %s", n.GetSession(), s)
}

func endingText(e *dlmv1.Ending) (s string) {
	if e.IsLoss() {
		s += ", given up: " + strings.ToLower(strings.TrimPrefix(e.GetKind().String(), "KIND_"))
	}
	if n := e.GetKeepNanos(); n > 0 {
		s += ", keep for " + spanText(n)
	}
	if e.HasExitStatus() {
		s += fmt.Sprintf(", exit status %d", e.GetExitStatus())
	}
	return s
}

// describeRead returns the text for a read.
func describeRead(r *dlmv1.Read) string {
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		return "read lock " + op.GetLock.GetLock()
	case *dlmv1.Read_CheckToken:
		return fmt.Sprintf("check %s, token %d", op.CheckToken.GetLock(), op.CheckToken.GetToken())
	case *dlmv1.Read_ReadFile:
		return "read " + op.ReadFile.GetFile()
	case *dlmv1.Read_ListLocks:
		return "list locks"
	case *dlmv1.Read_WatchLocks:
		return fmt.Sprintf("watch locks %s%s after position %d",
			op.WatchLocks.GetLock(), op.WatchLocks.GetPrefix(), op.WatchLocks.GetAfter())
	case *dlmv1.Read_ListHistory:
		return "list ended holds"
	case *dlmv1.Read_ListSessions:
		return "list sessions"
	case *dlmv1.Read_ListFiles:
		return "list files"
	}
	return "read"
}

func positions(first, last uint64) string {
	if first == last {
		return fmt.Sprintf("position %d", first)
	}
	return fmt.Sprintf("positions %d to %d", first, last)
}

// Duration formats a duration for the text of an event.
func Duration(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }

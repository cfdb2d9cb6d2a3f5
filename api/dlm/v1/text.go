package dlmv1

import (
	"cmp"
	"fmt"
	"unicode/utf8"
)

// Protobuf strings must be valid UTF-8. Protobuf's own codec rejects a whole message that has an
// invalid string, including other sessions' requests in it. The generated codec does not check. So
// clients reject such a request before they send it, and servers before it enters the log.

// BadText describes the first string of a request that is not valid UTF-8, or returns "".
func BadText(r *Request) string {
	switch o := r.GetOp().(type) {
	case *Request_Open:
		return FirstBad("label", o.Open.GetLabel())
	case *Request_Acquire:
		if bad := FirstBad("lock", o.Acquire.GetLock(), "selector", o.Acquire.GetSelector()); bad != "" {
			return bad
		}
		for _, name := range o.Acquire.GetAlso() {
			if bad := FirstBad("also", name); bad != "" {
				return bad
			}
		}
	case *Request_Abandon:
		if bad := FirstBad("lock", o.Abandon.GetLock()); bad != "" {
			return bad
		}
		for _, name := range o.Abandon.GetAlso() {
			if bad := FirstBad("also", name); bad != "" {
				return bad
			}
		}
	case *Request_Release:
		return FirstBad("lock", o.Release.GetLock(), "why", o.Release.GetEnding().GetWhy())
	case *Request_Close:
		return badCloseText(o.Close)
	case *Request_SetValue:
		return FirstBad("lock", o.SetValue.GetLock())
	case *Request_DisableHeld:
		return FirstBad("lock", o.DisableHeld.GetLock(), "why", o.DisableHeld.GetWhy())
	case *Request_ReportExit:
		return FirstBad("lock", o.ReportExit.GetLock())
	case *Request_Renew:
		return FirstBad("lock", o.Renew.GetLock())
	case *Request_Revoke:
		return FirstBad("lock", o.Revoke.GetLock(), "why", o.Revoke.GetWhy())
	case *Request_RevokeSession:
		return FirstBad("why", o.RevokeSession.GetWhy())
	case *Request_Append:
		return FirstBad("file", o.Append.GetFile(), "lock", o.Append.GetLock())
	case *Request_Delete:
		return FirstBad("file", o.Delete.GetFile(), "lock", o.Delete.GetLock())
	case *Request_ChangePool:
		return badPoolText(o.ChangePool)
	case *Request_SetRights:
		return FirstBad("rights", o.SetRights.GetRights().GetText())
	}
	return ""
}

// BadReadText describes the first string of a read that is not valid UTF-8, or returns "".
func BadReadText(r *Read) string {
	switch o := r.GetOp().(type) {
	case *Read_GetLock:
		h, w := o.GetLock.GetAfterHolder(), o.GetLock.GetAfterWaiter()
		bad := FirstBad("lock", o.GetLock.GetLock(), "after_holder.label", h.GetLabel(), "after_holder.who", h.GetWho(),
			"after_waiter.label", w.GetLabel(), "after_waiter.who", w.GetWho(), "after_waiter.selector", w.GetSelector())
		return cmp.Or(bad, badSlotsText(h.GetSlots()))
	case *Read_ListLocks:
		return FirstBad("prefix", o.ListLocks.GetPrefix(), "after", o.ListLocks.GetAfter())
	case *Read_WatchLocks:
		return FirstBad("prefix", o.WatchLocks.GetPrefix(), "lock", o.WatchLocks.GetLock())
	case *Read_ListHistory:
		return FirstBad("prefix", o.ListHistory.GetPrefix(), "lock", o.ListHistory.GetLock(), "find", o.ListHistory.GetFind())
	case *Read_ListPools:
		return FirstBad("prefix", o.ListPools.GetPrefix(), "after", o.ListPools.GetAfter(), "pool", o.ListPools.GetPool())
	case *Read_Browse:
		locks, history, fleets := o.Browse.GetLocks(), o.Browse.GetHistory(), o.Browse.GetFleets()
		return FirstBad("prefix", locks.GetPrefix(), "after", locks.GetAfter(),
			"prefix", history.GetPrefix(), "lock", history.GetLock(), "prefix", o.Browse.GetOverview().GetPrefix(),
			"find", history.GetFind(), "prefix", fleets.GetPrefix(), "after", fleets.GetAfter(), "fleet", o.Browse.GetFleet())
	case *Read_CheckToken:
		return FirstBad("lock", o.CheckToken.GetLock())
	case *Read_ListFiles:
		return FirstBad("prefix", o.ListFiles.GetPrefix(), "after", o.ListFiles.GetAfter())
	case *Read_ListHolds:
		after := o.ListHolds.GetAfter()
		return cmp.Or(FirstBad("after.lock", after.GetLock()), badSlotsText(after.GetSlots()))
	case *Read_GetRights:
		return FirstBad("who", o.GetRights.GetWho(), "verb", o.GetRights.GetVerb(), "name", o.GetRights.GetName())
	case *Read_ReadFile:
		return FirstBad("file", o.ReadFile.GetFile())
	}
	return ""
}

func badCloseText(op *Close) string {
	for _, h := range op.GetHolds() {
		if bad := FirstBad("why", h.GetEnding().GetWhy()); bad != "" {
			return bad
		}
	}
	return FirstBad("why", op.GetEnding().GetWhy())
}

func badPoolText(op *ChangePool) string {
	for _, name := range op.GetNames() {
		if bad := FirstBad("names", name); bad != "" {
			return bad
		}
	}
	for _, s := range op.GetInventory() {
		if bad := FirstBad("name", s.GetName(), "attributes", s.GetAttributes()); bad != "" {
			return bad
		}
	}
	return FirstBad("pool", op.GetPool(), "why", op.GetWhy(), "selector", op.GetSelector())
}

func badSlotsText(slots []*SlotRange) string {
	for _, r := range slots {
		if bad := FirstBad("name", r.GetNamed().GetName(), "attributes", r.GetNamed().GetAttributes()); bad != "" {
			return bad
		}
	}
	return ""
}

// FirstBad takes alternating names and values. It describes the first value that is not valid UTF-8, or
// returns "".
func FirstBad(pairs ...string) string {
	for i := 0; i < len(pairs); i += 2 {
		if !utf8.ValidString(pairs[i+1]) {
			return fmt.Sprintf("%s %.64q is not UTF-8", pairs[i], pairs[i+1])
		}
	}
	return ""
}

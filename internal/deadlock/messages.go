package deadlock

// This file converts the API's messages to the types of lock.go. Packages in internal must not import
// the API, so these interfaces describe the messages by their getters.

type lockMessage[H, W, P any] interface {
	GetLock() string
	GetPermits() uint64
	GetPool() P
	GetHolders() []H
	GetWaiters() []W
}

type poolMessage[D any] interface {
	comparable
	GetSize() uint64
	GetNamed() bool
	GetDisabled() []D
}

type slotMessage interface{ GetSlot() uint64 }

type rangeMessage interface {
	GetFirst() uint64
	GetCount() uint64
}

type partyMessage[M any] interface {
	GetSession() uint64
	GetLabel() string
	GetWho() string
	GetMode() M
	GetWeight() uint64
}

type holderMessage[M, R any] interface {
	partyMessage[M]
	GetToken() uint64
	GetSlots() []R
	GetGranted() uint64
	GetHoldDeadline() uint64
	GetRevoked() bool
	GetKept() bool
}

type waiterMessage[M any] interface {
	partyMessage[M]
	GetSequence() uint64
	GetSlotsBelow() uint64
	GetSince() uint64
	GetWaitDeadline() uint64
	GetReplaces() uint64
	GetMatches() []byte
}

// LockOf converts a *dlmv1.LockInfo. The compiler infers the type arguments.
func LockOf[
	H holderMessage[M, R], W waiterMessage[M], P poolMessage[D], M ~int32, R rangeMessage, D slotMessage,
](info lockMessage[H, W, P]) *Lock {
	l := &Lock{Name: info.GetLock(), Permits: info.GetPermits(), Pool: poolOf(info.GetPool())}
	for _, h := range info.GetHolders() {
		l.Holders = append(l.Holders, holderOf[M, R](h))
	}
	for _, w := range info.GetWaiters() {
		l.Waiters = append(l.Waiters, waiterOf[M](w))
	}
	return l
}

func poolOf[P poolMessage[D], D slotMessage](info P) *Pool {
	var none P
	if info == none {
		return nil
	}
	p := &Pool{Size: info.GetSize(), Named: info.GetNamed()}
	for _, d := range info.GetDisabled() {
		p.Disabled = append(p.Disabled, d.GetSlot())
	}
	return p
}

func holderOf[M ~int32, R rangeMessage](h holderMessage[M, R]) *Holder {
	holder := &Holder{
		Session: h.GetSession(), Token: h.GetToken(), Label: h.GetLabel(), Who: h.GetWho(),
		Mode: Mode(h.GetMode()), Weight: h.GetWeight(),
		Granted: h.GetGranted(), HoldDeadline: h.GetHoldDeadline(), Revoked: h.GetRevoked(), Kept: h.GetKept(),
	}
	for _, r := range h.GetSlots() {
		holder.Slots = append(holder.Slots, SlotRange{r.GetFirst(), r.GetCount()})
	}
	return holder
}

func waiterOf[M ~int32](w waiterMessage[M]) *Waiter {
	return &Waiter{
		Session: w.GetSession(), Sequence: w.GetSequence(), Label: w.GetLabel(), Who: w.GetWho(),
		Mode: Mode(w.GetMode()), Weight: w.GetWeight(), SlotsBelow: w.GetSlotsBelow(), Matches: w.GetMatches(),
		Since: w.GetSince(), WaitDeadline: w.GetWaitDeadline(), Replaces: w.GetReplaces(),
	}
}

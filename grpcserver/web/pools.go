package web

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

type poolInfo struct {
	Pool      string         `json:"pool" doc:"Pool name, which is also the name of its lock."`
	Size      uint64         `json:"size" doc:"Number of slots, including disabled ones and vacant numbers."`
	InService uint64         `json:"in_service" doc:"Number of slots below the size that are neither disabled nor vacant."`
	Taken     uint64         `json:"taken" doc:"Number of slots that have a holder, also a revoked or kept one."`
	Held      []uint64       `json:"held" doc:"Those slots, in ascending order. Empty if holds from before the definition take more than 1024."`
	Draining  uint64         `json:"draining" doc:"Number of slots that are out of service, but still have a holder."`
	Waiters   uint64         `json:"waiters" doc:"Number of waiting acquires."`
	Exclusive bool           `json:"exclusive,omitempty" doc:"True if an exclusive hold has the whole pool."`
	Disabled  []disabledSlot `json:"disabled" doc:"Disabled slots, in ascending order. Within a lock, they have only their numbers."`

	DisabledReasons []string `json:"disabled_reasons,omitempty" doc:"In a pool without names, up to 3 different reasons of the disabled slots below the size."`
	MoreReasons     bool     `json:"more_reasons,omitempty" doc:"True if there are further reasons."`

	MissingSlots uint64 `json:"missing_slots,omitempty" doc:"Number of slots that the next waiter needs beyond those in service for it."`
	Blocked      bool   `json:"blocked,omitempty" doc:"True if the pool has shortages, or if slots are free, but none is granted because of missing_slots."`

	Shortages         []*shortage `json:"shortages,omitempty" doc:"In a named pool, the groups of waiters that have too few matches in service. The 8 with the oldest waiters, in that order."`
	UnlistedShortages uint64      `json:"unlisted_shortages,omitempty" doc:"Number of further shortages."`
	ShortWaiters      uint64      `json:"short_waiters,omitempty" doc:"Number of waiters of all shortages."`

	Named     bool        `json:"named,omitempty" doc:"True if the pool has an inventory. It then has shortages instead of missing_slots."`
	Inventory []namedSlot `json:"inventory,omitempty" doc:"The named slots, in ascending order. Absent within a lock and in the overview."`
	Vacant    []uint64    `json:"vacant,omitempty" doc:"In a named pool, the numbers below the size that have no slot."`
}

type shortage struct {
	Selector      string   `json:"selector,omitempty" doc:"The waiters' selector. Absent if they take any slot."`
	SlotsBelow    uint64   `json:"slots_below,omitempty" doc:"Present if they can get only slots below this number."`
	Needed        uint64   `json:"needed" doc:"Number of slots that each of them needs."`
	InService     uint64   `json:"in_service" doc:"Number of matching slots in service, held or free. It is less than needed."`
	Waiters       uint64   `json:"waiters" doc:"Number of these waiters."`
	Disabled      []uint64 `json:"disabled" doc:"The matching slots that are disabled, in ascending order."`
	DisabledNames []string `json:"disabled_names" doc:"The names of the first 10 of those."`
	Reasons       []string `json:"reasons,omitempty" doc:"Up to 3 different reasons for which they are disabled."`
	MoreReasons   bool     `json:"more_reasons,omitempty" doc:"True if there are further reasons."`
}

// shortageOf returns nil if there is none.
func shortageOf(s *dlmv1.Shortage) *shortage {
	if s == nil {
		return nil
	}
	return &shortage{
		Selector: s.GetSelector(), SlotsBelow: s.GetSlotsBelow(), Needed: s.GetNeeded(), InService: s.GetInService(),
		Waiters: s.GetWaiters(), Disabled: s.GetDisabled(), DisabledNames: s.GetDisabledNames(), Reasons: s.GetReasons(),
		MoreReasons: s.GetMoreReasons(),
	}
}

// poolOf returns nil for a lock that is not a pool.
func poolOf(p *dlmv1.PoolInfo) *poolInfo {
	if p == nil {
		return nil
	}
	v := &poolInfo{
		Pool: p.GetPool(), Size: p.GetSize(), InService: p.GetInService(), Taken: p.GetTaken(),
		Draining: p.GetDraining(), Waiters: p.GetWaiters(), Exclusive: p.GetExclusive(),
		Held: append([]uint64{}, dlmv1.SlotNumbers(p.GetHeld())...), Disabled: []disabledSlot{},
		MissingSlots: p.GetMissingSlots(), Blocked: p.Blocked(),
		UnlistedShortages: p.GetUnlistedShortages(), ShortWaiters: p.GetShortWaiters(),
		DisabledReasons: p.GetDisabledReasons(), MoreReasons: p.GetMoreReasons(),
		Named: p.GetNamed(), Inventory: namedSlotsOf(p.GetInventory()), Vacant: dlmv1.SlotNumbers(p.GetVacant()),
	}
	for _, s := range p.GetShortages() {
		v.Shortages = append(v.Shortages, shortageOf(s))
	}
	for _, d := range p.GetDisabled() {
		v.Disabled = append(v.Disabled, disabledSlotOf(d))
	}
	return v
}

type poolsOut struct {
	Pools []*poolInfo `json:"pools" doc:"The pools that the caller may read, in order of name."`
	Next  string      `json:"next,omitempty" doc:"Present if there are more results. Pass it as after to get the next page."`
}

// pageSlots is the number of listed slots at which a page of pools ends early. The lock table's own size
// limit is not enough, because it counts ranges of slots, while JSON lists each slot.
const pageSlots = 16_000

type poolsIn struct {
	pageIn
	Find string `json:"find" doc:"Return only pools with this text in their name, or with a slot that matches it as a selector, or that has each of its words in its name or attributes. Beside other words, a number must be whole."`
}

func (h *Handler) pools(c *call, in *poolsIn) (*poolsOut, error) {
	list := &dlmv1.ListPools{Prefix: in.Prefix, After: in.After}
	var found []*dlmv1.PoolInfo
	unread, search := false, newSlotSearch(in.Find)
	err := scan(uint64(in.Limit), in.Find != "", func(limit uint64) (n int, more bool, err error) {
		list.Limit = limit
		a, err := h.listPools(c, list)
		for _, p := range a.GetPools() {
			if full(len(found), in.Limit) {
				unread = true
				return 0, false, nil
			}
			list.After = p.GetPool()
			if contains(p.GetPool(), in.Find) || slices.ContainsFunc(p.GetInventory(), search.finds) {
				found = append(found, p)
			}
		}
		unread = a.GetMore()
		return len(a.GetPools()), unread && len(found) == 0, err // one page of matches bounds the response
	})
	if err != nil {
		return nil, err
	}
	out := &poolsOut{Pools: poolPage(found)}
	if n := len(out.Pools); n < len(found) {
		out.Next = out.Pools[n-1].Pool
	} else if unread {
		out.Next = list.After
	}
	return out, nil
}

// poolPage converts as many pools as pageSlots allows.
func poolPage(pools []*dlmv1.PoolInfo) []*poolInfo {
	page, slots := []*poolInfo{}, 0
	for _, p := range pools {
		info := poolOf(p)
		page = append(page, info)
		slots += len(info.Held) + len(info.Vacant) + len(info.Inventory)
		for _, s := range info.Shortages {
			slots += len(s.Disabled)
		}
		if slots >= pageSlots {
			break
		}
	}
	return page
}

func (h *Handler) pool(c *call, _ *empty) (*poolInfo, error) {
	a, err := h.listPools(c, &dlmv1.ListPools{Pool: c.name})
	if err != nil {
		return nil, err
	}
	return poolOf(a.GetPools()[0]), nil
}

func (h *Handler) listPools(c *call, op *dlmv1.ListPools) (*dlmv1.ReadAnswer, error) {
	return h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListPools{ListPools: op}})
}

type poolChangeIn struct {
	By string `json:"by" doc:"Requester's name, for the server's log and for a disabled slot. Defaults to the caller's user agent and address."`
}

// setPoolIn has Size as a pointer, so that a missing field is an error, and does not pause the pool.
type setPoolIn struct {
	Size *number `json:"size" required:"true" doc:"Number of slots, up to 1000. 0 pauses the pool."`
	poolChangeIn
}

type poolChangeOut struct {
	Pool     string `json:"pool" doc:"Pool name."`
	Rejected uint64 `json:"rejected_waiters" doc:"Number of waiting acquires that this request has rejected, because the pool cannot serve them any more."`

	Changed []uint64 `json:"changed,omitempty" doc:"For disable and enable, with the feature slot_reasons: the slots whose reasons this request has changed, if any."`
}

func (h *Handler) setPool(c *call, in *setPoolIn) (*poolChangeOut, error) {
	if in.Size == nil {
		return nil, invalid("size is required; 0 pauses the pool")
	}
	return h.changePool(c, in.By, &dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_SET_SIZE, Size: uint64(*in.Size)})
}

func (h *Handler) removePool(c *call, in *poolChangeIn) (*poolChangeOut, error) {
	return h.changePool(c, in.By, &dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_REMOVE})
}

func (h *Handler) changePool(c *call, by string, op *dlmv1.ChangePool) (*poolChangeOut, error) {
	op.Pool = c.name
	a, err := h.asOperator(c, by, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: op}})
	if err != nil {
		return nil, err
	}
	return &poolChangeOut{Pool: c.name, Rejected: a.GetLength(), Changed: dlmv1.SlotNumbers(a.GetSlots())}, nil
}

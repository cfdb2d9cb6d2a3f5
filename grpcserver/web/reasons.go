package web

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/holdend"
)

// This file has the endpoints that disable and enable a pool's slots. A slot is disabled for as long as
// it has at least one reason: a text that says why.

type disabledSlot struct {
	Slot     uint64 `json:"slot" doc:"Slot number. It may lie beyond the size."`
	Why      string `json:"why,omitempty" doc:"The texts of its reasons, joined by semicolons, and cut to 256 bytes."`
	By       string `json:"by,omitempty" doc:"As in its oldest reason."`
	ByClient string `json:"by_client,omitempty" doc:"As in its oldest reason."`
	Since    string `json:"since,omitempty" doc:"As in its oldest reason."`

	Reasons []slotReason `json:"reasons,omitempty" doc:"Why it is disabled, oldest first. Absent within a lock."`
}

type slotReason struct {
	Why      string `json:"why,omitempty" doc:"The text, which identifies the reason. It may be empty."`
	By       string `json:"by,omitempty" doc:"Label of the session that added the reason."`
	ByClient string `json:"by_client,omitempty" doc:"Authenticated principal of that session."`
	Since    string `json:"since,omitempty" doc:"Time of that change by the leader's clock, in RFC 3339. Absent if unknown."`
}

func disabledSlotOf(d *dlmv1.DisabledSlot) disabledSlot {
	v := disabledSlot{
		Slot: d.GetSlot(), Why: d.GetWhy(), By: d.GetByLabel(), ByClient: d.GetByWho(), Since: holdend.Date(d.GetUnixMillis()),
	}
	for _, r := range d.AllReasons() {
		v.Reasons = append(v.Reasons, slotReason{
			Why: r.GetWhy(), By: r.GetByLabel(), ByClient: r.GetByWho(), Since: holdend.Date(r.GetUnixMillis()),
		})
	}
	return v
}

// poolInLock converts a pool for the description of its lock, where disabled slots have only their
// numbers.
func poolInLock(p *dlmv1.PoolInfo) *poolInfo {
	v := poolOf(p)
	for i := range p.GetDisabled() {
		v.Disabled[i].Reasons = nil
	}
	return v
}

// slotIn chooses slots. Slot and Select are pointers, so that a missing field does not mean slot 0, and
// an empty selector, as from an unset shell variable, can be refused.
type slotIn struct {
	Slot   *number   `json:"slot" doc:"Slot number, from 0 to 999. Unless the pool is named, it may lie beyond the size. Required unless another field chooses the slots."`
	Slots  []*number `json:"slots" doc:"Instead of slot: the numbers of several slots, which all change at once. It needs the feature named_slots."`
	Names  []string  `json:"names" doc:"Like slots, and in addition to them, by name."`
	Select *string   `json:"select" doc:"Instead of those: the named slots that match this selector. It needs the feature slot_reasons."`
	poolChangeIn
}

type disableSlotIn struct {
	slotIn
	Why string `json:"why" doc:"The reason to add, of up to 256 bytes. The empty text is a reason too, but is refused if it would merge with that of another change. Without the feature slot_reasons, a text replaces the slot's one reason."`
}

type enableSlotIn struct {
	slotIn
	WholePool bool    `json:"whole_pool" doc:"Instead of choosing slots: all of them. It needs the feature slot_reasons."`
	Why       *string `json:"why" doc:"The one reason to remove, which may be empty. White space around it is ignored. It needs the feature slot_reasons."`
	All       bool    `json:"all" doc:"Remove all reasons. That is the default for listed slots, but select and whole_pool need why or all."`
}

func (h *Handler) disableSlot(c *call, in *disableSlotIn) (*poolChangeOut, error) {
	return h.changeSlots(c, &in.slotIn, &dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_DISABLE, Why: in.Why})
}

func (h *Handler) enableSlot(c *call, in *enableSlotIn) (*poolChangeOut, error) {
	op := &dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_ENABLE, WholePool: in.WholePool}
	switch {
	case in.Why != nil && in.All:
		return nil, invalid("why cannot be combined with all")
	case in.Why != nil:
		op.Removes, op.Why = dlmv1.ChangePool_REMOVES_WHY, *in.Why
	case !in.All && (in.WholePool || in.Select != nil):
		return nil, invalid("select and whole_pool need why or all, or broken devices would return too")
	}
	return h.changeSlots(c, &in.slotIn, op)
}

func (h *Handler) changeSlots(c *call, in *slotIn, op *dlmv1.ChangePool) (*poolChangeOut, error) {
	op.Names = in.Names
	for _, n := range in.Slots {
		if n == nil {
			return nil, invalid("slots must have only numbers, not null")
		}
		op.Slots = append(op.Slots, uint64(*n))
	}
	if in.Select != nil {
		if *in.Select == "" {
			return nil, invalid("select is empty; name!= selects all slots")
		}
		op.Selector = *in.Select
	}
	choosesSlots := op.ListsSlots() || op.Selector != "" || op.WholePool
	switch {
	case in.Slot == nil && !choosesSlots:
		return nil, invalid("slot is required, unless slots, names or select chooses some; the first slot is 0")
	case in.Slot != nil && choosesSlots:
		return nil, invalid("slot cannot be combined with slots, names, select or whole_pool")
	case in.Slot != nil:
		op.Slot = uint64(*in.Slot)
	}
	return h.changePool(c, in.By, op)
}

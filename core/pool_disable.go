package core

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/internal/inventory"
)

// changeService applies a KIND_DISABLE or KIND_ENABLE to all of its slots, or to none.
func (c *Core) changeService(s *session, p *pool, op *dlmv1.ChangePool) (change string, f rejection) {
	slots, f := p.slotsOf(op)
	switch {
	case f.reason != dlmv1.Reason_REASON_OK:
		return "", f
	case op.Kind == dlmv1.ChangePool_KIND_ENABLE:
		return c.enableSlots(p, slots), f
	}
	n, added := c.pools.disabledSlots(), slots.Without(p.disabledSet()).Len()
	if p.named == nil && n+added > dlmv1.MaxDisabledSlots {
		const format = "too many disabled slots: all pools together have %d, and the limit is %d"
		return "", limitReached(dlmv1.MaxDisabledSlots, format, n)
	}
	return c.disableSlots(s, p, slots, op.Why), f
}

// slotsOf returns the slots that a change lists.
func (p *pool) slotsOf(op *dlmv1.ChangePool) (slots inventory.Set, f rejection) {
	if !op.ListsSlots() {
		slots.Add(int(op.Slot))
	}
	for _, n := range op.Slots {
		slots.Add(int(n))
	}
	if p.named == nil {
		if len(op.Names) > 0 {
			const format = "the pool has no slot %q: its slots have only numbers"
			f = rejectionf(dlmv1.Reason_REASON_NOT_FOUND, format, op.Names[0])
		}
		return slots, f
	}
	for _, name := range op.Names {
		n, found := p.named.inventory.Find(name)
		if !found {
			return slots, rejectionf(dlmv1.Reason_REASON_NOT_FOUND, "the pool has no slot %q", name)
		}
		slots.Add(n)
	}
	if vacant := slots.Without(p.named.inventory.Present()); !vacant.Empty() {
		f = rejectionf(dlmv1.Reason_REASON_NOT_FOUND, "the pool has no %s", p.slotsText(vacant))
	}
	return slots, f
}

func (p *pool) disabledSet() (slots inventory.Set) {
	for _, d := range p.disabled {
		slots.Add(int(d.Slot))
	}
	return slots
}

func (c *Core) enableSlots(p *pool, slots inventory.Set) (change string) {
	slots = slots.And(p.disabledSet())
	if slots.Empty() {
		return ""
	}
	p.disabled = slices.DeleteFunc(p.disabled, func(d *dlmv1.DisabledSlot) bool { return slots.Has(d.Slot) })
	p.updateClaims()
	c.distrust(p.named, slots)
	return p.slotsText(slots) + " enabled"
}

func (c *Core) disableSlots(s *session, p *pool, slots inventory.Set, why string) (change string) {
	label := strings.Clone(strings.ToValidUTF8(s.label[:min(len(s.label), dlmv1.MaxSlotTextBytes)], ""))
	var changed inventory.Set
	for n := range slots.All() {
		at, found := p.searchDisabled(uint64(n))
		switch {
		case !found:
			p.disabled = slices.Insert(p.disabled, at, nil)
		case why == "" || why == p.disabled[at].Why:
			continue
		}
		p.disabled[at] = &dlmv1.DisabledSlot{
			Slot: uint64(n), Why: why, ByLabel: label, ByWho: permission.ClientName(s.who), UnixMillis: c.date(),
		}
		changed.Add(n)
	}
	if changed.Empty() {
		return ""
	}
	p.updateClaims()
	change = p.slotsText(changed) + " disabled"
	if why != "" {
		change += ": " + why
	}
	return change
}

// slotsText lists slots in a message, by name if they have one.
func (p *pool) slotsText(slots inventory.Set) string {
	const maxListed = 10
	var words []string
	for n := range slots.All() {
		if len(words) == maxListed {
			return fmt.Sprintf("slots %s and %d more", strings.Join(words, ", "), slots.Len()-maxListed)
		}
		word := strconv.Itoa(n)
		if p.named != nil && p.named.inventory.At(n).Name != "" {
			word = p.named.inventory.At(n).Name
		}
		words = append(words, word)
	}
	if len(words) == 1 {
		return "slot " + words[0]
	}
	return "slots " + strings.Join(words, ", ")
}

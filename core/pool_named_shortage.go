package core

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/claims"
)

// A shortage is a group of waiters with the same demand, for which too few matching slots are in
// service, so that no release helps them. Describing a pool's shortages takes one step for each group,
// however many waiters the group has.

const (
	maxListedShortages = 8  // of a pool
	maxDisabledNames   = 10 // of a shortage
)

// addShortages completes the description of a named pool.
func (p *pool) addShortages(info *dlmv1.PoolInfo) {
	for d, waiters := range p.named.queue.Shortages() {
		info.ShortWaiters += uint64(waiters)
		if len(info.Shortages) < maxListedShortages {
			info.Shortages = append(info.Shortages, p.shortage(d))
		} else {
			info.UnlistedShortages++
		}
	}
}

// shortage describes the waiters with a demand that has too few matches in service.
func (p *pool) shortage(d claims.Demand) *dlmv1.Shortage {
	n := p.named
	disabled := n.queue.Matches(d).Without(n.queue.InService())
	s := &dlmv1.Shortage{
		Selector: string(d.Selector), Needed: d.Weight, InService: n.usable(d).Len(),
		Waiters: uint64(n.queue.Waiting(d)), Disabled: make([]uint64, 0, disabled.Len()),
	}
	s.Reasons, s.MoreReasons = p.listReasons(disabled.Has)
	if d.Below < anySlot {
		s.SlotsBelow = d.Below
	}
	for number := range disabled.All() {
		s.Disabled = append(s.Disabled, uint64(number))
		if len(s.DisabledNames) < maxDisabledNames {
			s.DisabledNames = append(s.DisabledNames, n.inventory.At(number).Name)
		}
	}
	return s
}

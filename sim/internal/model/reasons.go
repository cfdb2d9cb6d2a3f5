package model

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// The model of the reasons for which slots are disabled. The checks of grants use poolState.disabled,
// which follows from them. So no slot with a reason may be granted, except by Acquire.even_disabled.

const maxReasons = 4

type reason struct {
	slot uint64
	why  string
	by   change
}

// change identifies the request that has added a reason.
type change struct {
	date       uint64
	label, who string
}

func (l *Log) changeBy(s *Session) change { return change{l.date, s.label, clientName(s.who)} }

// reasonsOf accepts nil.
func (p *poolState) reasonsOf(slot uint64) (texts []string) {
	if p == nil {
		return nil
	}
	for _, r := range p.reasons {
		if r.slot == slot {
			texts = append(texts, r.why)
		}
	}
	return texts
}

// setReasons replaces the reasons, and so the disabled slots.
func (p *poolState) setReasons(reasons []reason) {
	slices.SortStableFunc(reasons, func(a, b reason) int { return cmp.Compare(a.slot, b.slot) })
	p.reasons, p.disabled = reasons, nil
	for _, r := range reasons {
		p.disabled = append(p.disabled, r.slot)
	}
	p.disabled = slices.Compact(p.disabled)
}

func (p *poolState) addReason(slots []uint64, why string, by change, version uint64) {
	for _, n := range slots {
		had := p.reasonsOf(n)
		if slices.Contains(had, why) || version < core.Version11 && why == "" && len(had) > 0 {
			continue
		}
		isReplaced := func(r reason) bool { return r.slot == n && version < core.Version11 }
		p.setReasons(append(slices.DeleteFunc(p.reasons, isReplaced), reason{n, why, by}))
	}
}

func (p *poolState) removeReasons(slots []uint64, op *dlmv1.ChangePool) {
	p.setReasons(slices.DeleteFunc(p.reasons, func(r reason) bool {
		return slices.Contains(slots, r.slot) && (op.GetRemoves() != dlmv1.ChangePool_REMOVES_WHY || r.why == op.GetWhy())
	}))
}

// expectReasonChange returns the result of a disable or an enable. p may be nil.
func (l *Log) expectReasonChange(p *poolState, op *dlmv1.ChangePool) dlmv1.Reason {
	if p != nil && !p.named() && op.GetSelector() != "" {
		return dlmv1.Reason_REASON_INVALID
	}
	slots, exist := p.clone().listed(op)
	if p == nil || !exist {
		return dlmv1.Reason_REASON_NOT_FOUND
	}
	if l.version >= core.Version12 && p.confusesDrains(slots, op) {
		return dlmv1.Reason_REASON_INVALID
	}
	for _, n := range slots {
		had := p.reasonsOf(n)
		adds := op.GetKind() == dlmv1.ChangePool_KIND_DISABLE && !slices.Contains(had, op.GetWhy())
		switch {
		case adds && len(had) >= maxReasons:
			return dlmv1.Reason_REASON_LIMIT
		case op.GetRemoves() == dlmv1.ChangePool_REMOVES_ONLY && len(had) > 1:
			l.report.Checked("G6 enable among several reasons")
			return dlmv1.Reason_REASON_INVALID
		}
	}
	return dlmv1.Reason_REASON_OK
}

// confusesDrains reports whether a change without a text would treat slots as one drain that are not.
func (p *poolState) confusesDrains(slots []uint64, op *dlmv1.ChangePool) bool {
	drains, unexplained := map[change]bool{}, 0
	for _, r := range p.reasons {
		if r.why == "" && slices.Contains(slots, r.slot) {
			drains[r.by] = true
			unexplained++
		}
	}
	unlisted := op.GetWholePool() || op.GetSelector() != ""
	switch {
	case op.GetWhy() != "" || unexplained == 0:
		return false
	case op.GetKind() == dlmv1.ChangePool_KIND_DISABLE:
		return unlisted || len(drains) > 1 || unexplained < len(slices.Compact(slices.Sorted(slices.Values(slots))))
	}
	return op.GetRemoves() == dlmv1.ChangePool_REMOVES_WHY && unlisted && len(drains) > 1
}

// checkChangedSlots checks the slots that the answer to a change lists. Both definitions may be nil.
func (l *Log) checkChangedSlots(before, after *poolState, op *dlmv1.ChangePool, a *dlmv1.Answer) {
	if op.GetKind() != dlmv1.ChangePool_KIND_DISABLE && op.GetKind() != dlmv1.ChangePool_KIND_ENABLE {
		return
	}
	var changed []uint64
	for _, n := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(before.disabled, after.disabled)))) {
		had, has := before.reasonsOf(n), after.reasonsOf(n)
		if !slices.Equal(had, has) && l.version >= core.Version11 {
			changed = append(changed, n)
		}
		if len(has) > 0 && len(has) < len(had) {
			l.report.Checked("G1 disabled after a drain")
		}
	}
	if got := slotNumbers(a.GetSlots()); !slices.Equal(got, changed) {
		l.report.Fail("G6", "position %d: a change of %q reports other reasons for the slots %v, but must for %v",
			l.Index, op.GetPool(), got, changed)
	}
}

// expectDisableHeld returns the result of a DisableHeld.
func (l *Log) expectDisableHeld(s *Session, op *dlmv1.DisableHeld) dlmv1.Reason {
	if reason := l.expectHold(s, op.GetLock(), op.GetToken(), false); reason != dlmv1.Reason_REASON_OK {
		l.report.Checked("G3 disabling after a loss")
		return reason
	}
	if k := l.Lock(op.GetLock()); !k.pool.named() || !k.Hold(op.GetToken()).shared {
		return dlmv1.Reason_REASON_INVALID
	}
	return dlmv1.Reason_REASON_OK
}

func (l *Log) disableHeld(s *Session, op *dlmv1.DisableHeld) {
	if k, h := l.requireHold(s, "a disabling", op.GetLock(), op.GetToken(), false); h != nil {
		l.report.Checked("G1 disabled during the hold")
		l.addHolderReason(k, h, op.GetWhy())
		k.changed = true
	}
}

// addHolderReason adds a holder's reason to those of its slots that have room for it.
func (l *Log) addHolderReason(k *lockState, h *holdState, why string) {
	slots := without(h.slots, k.pool.disabled)
	if l.version >= core.Version11 && len(slots) < len(h.slots) {
		l.report.Checked("G1 disabled by the holder in a drain")
		slots = h.slots
	}
	if l.version >= core.Version11 && why == "" {
		why = "the job disabled it"
	}
	if full := func(n uint64) bool { return len(k.pool.reasonsOf(n)) > maxReasons }; slices.ContainsFunc(slots, full) {
		l.report.Checked("G10 a holder's reason has no room")
		slots = slices.DeleteFunc(slices.Clone(slots), full)
	}
	k.pool = k.pool.clone()
	k.pool.addReason(slots, why, l.changeBy(l.Session(h.Session)), l.version)
}

// listedReasons returns what a waiter is told about some disabled slots.
func (p *poolState) listedReasons(slots []uint64) (texts []string) {
	for _, r := range p.reasons {
		if slices.Contains(slots, r.slot) && r.why != "" && !slices.Contains(texts, r.why) {
			texts = append(texts, r.why)
		}
	}
	return texts[:min(len(texts), 3)]
}

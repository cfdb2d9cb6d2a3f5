package dlmv1

import "slices"

// A reason is a text that says why a slot of a pool is disabled. A slot can have several.

// ReasonsVersion is the first Batch.version in which a slot has a set of reasons.
const ReasonsVersion = 11

// ReasonsUnsupported is the message with which a cluster below ReasonsVersion refuses a change that
// needs that version.
const ReasonsUnsupported = "a slot has only one reason until all servers run 0.12 or later, " +
	"without --compatible-with for an earlier release"

// HolderReason is the reason that a slot gets if a release disables it without giving one. An empty
// reason would be indistinguishable from an operator's empty reason.
const HolderReason = "the job disabled it"

// MaxListedReasons is the maximum number of different reasons in an explanation of why a waiter waits.
const MaxListedReasons = 3

// NeedsReasons reports whether the change has a field of ReasonsVersion. x may be nil.
func (x *ChangePool) NeedsReasons() bool {
	return x.GetSelector() != "" || x.GetWholePool() || x.GetRemoves() != ChangePool_REMOVES_ALL
}

// AllReasons returns the reasons of a slot, oldest first, also if it has only one. The caller must not
// modify them. x may be nil, which stands for a slot in service.
func (x *DisabledSlot) AllReasons() []*SlotReason {
	if x == nil || len(x.Reasons) > 0 {
		return x.GetReasons()
	}
	return []*SlotReason{{Why: x.Why, ByLabel: x.ByLabel, ByWho: x.ByWho, UnixMillis: x.UnixMillis}}
}

// HasReason reports whether the slot is disabled for exactly this text. x may be nil.
func (x *DisabledSlot) HasReason(why string) bool {
	if len(x.GetReasons()) == 0 {
		return x != nil && x.Why == why
	}
	return slices.ContainsFunc(x.Reasons, func(r *SlotReason) bool { return r.Why == why })
}

// ListReasons returns up to MaxListedReasons different, non-empty reasons of the disabled slots for
// which includes returns true.
func ListReasons(disabled []*DisabledSlot, includes func(slot uint64) bool) (texts []string) {
	add := func(why string) {
		if why != "" && len(texts) < MaxListedReasons && !slices.Contains(texts, why) {
			texts = append(texts, why)
		}
	}
	for _, d := range disabled {
		if !includes(d.Slot) {
			continue
		}
		if len(d.Reasons) == 0 {
			add(d.Why)
		}
		for _, r := range d.Reasons {
			add(r.Why)
		}
	}
	return texts
}

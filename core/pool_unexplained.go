package core

import (
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/reject"
	"dlm/internal/inventory"
)

// A slot is unexplained if it has a reason without a text. Such reasons are all equal, so the end of a
// drain without a text would also return a broken device that was disabled without one. The pool cannot
// know which slots the operator means, so it refuses the two changes that would confuse them:
//
//   - A drain without a text that includes unexplained slots, unless the request lists only slots that
//     one change has disabled, as a repeat of that change does.
//   - Removing the empty reason from slots that different changes have disabled, unless the request lists them.

// unexplainedSlots describes the unexplained slots among those of a change.
type unexplainedSlots struct {
	all    inventory.Set
	oldest inventory.Set // those that the earliest change has disabled
}

func isBlank(why string) bool { return strings.TrimSpace(why) == "" }

// sameChange reports whether one change has added both reasons, as far as their records show.
func sameChange(a, b *dlmv1.SlotReason) bool {
	return a.UnixMillis == b.UnixMillis && a.ByLabel == b.ByLabel && a.ByWho == b.ByWho
}

func (p *pool) unexplained(slots inventory.Set) (u unexplainedSlots) {
	var oldest *dlmv1.SlotReason
	for _, d := range p.disabled {
		for _, r := range d.AllReasons() {
			if !slots.Has(d.Slot) || !isBlank(r.Why) {
				continue
			}
			u.all.Add(int(d.Slot))
			if oldest == nil || r.UnixMillis < oldest.UnixMillis {
				oldest, u.oldest = r, inventory.Set{}
			}
			if sameChange(r, oldest) {
				u.oldest.Add(int(d.Slot))
			}
		}
	}
	return u
}

// checkUnexplained rejects a KIND_DISABLE or KIND_ENABLE that would confuse unexplained slots.
func (c *Core) checkUnexplained(p *pool, slots inventory.Set, op *dlmv1.ChangePool) reject.Rejection {
	if c.before(separateDrains) || !isBlank(op.Why) {
		return reject.Rejection{}
	}
	u := p.unexplained(slots)
	unlisted := op.WholePool || op.Selector != ""
	repeats := !unlisted && slots.Without(u.oldest).Empty()
	if op.Kind == dlmv1.ChangePool_KIND_DISABLE && !u.all.Empty() && !repeats {
		const format = "give this drain a reason, or its end would also return %s, disabled earlier without one"
		return reject.Invalid(format, p.slotsText(u.all))
	}
	later := u.all.Without(u.oldest)
	if op.Removes == dlmv1.ChangePool_REMOVES_WHY && unlisted && !later.Empty() {
		const format = "list the slots to enable: different changes disabled them without a reason, first %s, and then %s"
		return reject.Invalid(format, p.slotsText(u.oldest), p.slotsText(later))
	}
	return reject.Rejection{}
}

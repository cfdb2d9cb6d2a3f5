package web

import dlmv1 "dlm/api/dlm/v1"

// maxSlots is the greatest weight whose slots are listed. A weight may stand for bytes, and then
// one small request would ask for billions of numbers.
const maxSlots = 1024

// slotsOf lists the slots of a hold. It returns nil if there are none, or more than maxSlots.
func slotsOf(ranges []*dlmv1.SlotRange) []uint64 {
	var slots []uint64
	for _, r := range ranges {
		if r.GetCount() > uint64(maxSlots-len(slots)) {
			return nil
		}
		for i := range r.GetCount() {
			slots = append(slots, r.GetFirst()+i)
		}
	}
	return slots
}

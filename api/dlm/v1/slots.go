package dlmv1

// MaxListedSlots is the greatest weight (the number of slots that a hold takes) for which SlotNumbers
// lists the slots. A weight may stand for bytes, and then one small request would ask for billions of
// numbers.
const MaxListedSlots = 1024

// SlotNumbers lists the slots of a hold. It returns nil if there are none, or more than MaxListedSlots.
func SlotNumbers(ranges []*SlotRange) []uint64 {
	var slots []uint64
	for _, r := range ranges {
		if r.GetCount() > uint64(MaxListedSlots-len(slots)) {
			return nil
		}
		for i := range r.GetCount() {
			slots = append(slots, r.GetFirst()+i)
		}
	}
	return slots
}

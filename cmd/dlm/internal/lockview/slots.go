package lockview

import (
	"strconv"
	"strings"

	"dlm/cmd/internal/human"
)

func JoinSlots(slots []uint64) string { return strings.Join(SlotTexts(slots), ",") }

// SlotTexts returns the numbers in decimal.
func SlotTexts(slots []uint64) []string {
	texts := make([]string, len(slots))
	for i, slot := range slots {
		texts[i] = strconv.FormatUint(slot, 10)
	}
	return texts
}

// DescribeSlots lists slots by their names, or else by their numbers. It shortens a long list, which
// would widen every row of a table.
func DescribeSlots(slots []uint64, names []string) string {
	const most = 8
	texts := SlotTexts(slots)
	if len(names) > 0 {
		texts = nil
	}
	for _, name := range names {
		texts = append(texts, human.Printable(name))
	}
	switch {
	case len(texts) == 1:
		return "slot " + texts[0]
	case len(texts) > most:
		return "slots " + strings.Join(texts[:most], ",") + ",..."
	}
	return "slots " + strings.Join(texts, ",")
}

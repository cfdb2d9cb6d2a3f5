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
	if len(names) == 0 {
		names = SlotTexts(slots)
	}
	if len(names) > most {
		return ListSlots(names[:most]) + ",..."
	}
	return ListSlots(names)
}

// ListSlots lists slots in full, as in "slots a,b".
func ListSlots(names []string) string {
	var texts []string
	for _, name := range names {
		texts = append(texts, human.Printable(name))
	}
	switch len(texts) {
	case 0:
		return "no slots"
	case 1:
		return "slot " + texts[0]
	}
	return "slots " + strings.Join(texts, ",")
}

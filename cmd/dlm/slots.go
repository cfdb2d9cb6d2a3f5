package main

import (
	"fmt"
	"strconv"
	"strings"

	"dlm/client"
)

// envSlots lists the slots of the hold in DLM_LOCK. It is not set if that hold has none.
const envSlots = "DLM_SLOTS"

func joinSlots(slots []uint64) string {
	texts := make([]string, len(slots))
	for i, slot := range slots {
		texts[i] = strconv.FormatUint(slot, 10)
	}
	return strings.Join(texts, ",")
}

// describeSlots lists slots for a table, in which a long list would widen every row.
func describeSlots(slots []uint64) string {
	const most = 8
	switch {
	case len(slots) == 1:
		return "slot " + joinSlots(slots)
	case len(slots) > most:
		return "slots " + joinSlots(slots[:most]) + ",..."
	}
	return "slots " + joinSlots(slots)
}

// warnOfMissingSlots tells the user, despite -q, that a semaphore's hold has no slots. Failing
// instead would stop the jobs that need none while a cluster is being upgraded.
func (f *lockFlags) warnOfMissingSlots(l *client.Lock) {
	if f.permits > 0 && f.weight <= client.MaxSlots && len(l.Slots()) == 0 {
		fmt.Fprintf(stderr, "dlm: lock %q has no slots and %s is not set, because a server is too old to assign them\n",
			l.Name(), envSlots)
	}
}

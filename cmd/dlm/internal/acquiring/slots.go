package acquiring

import (
	"context"
	"fmt"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/stdio"
)

// ConfirmDisabled reports whether the slots of a released hold are disabled, and warns if not. A release
// succeeds without disabling them if the holder has lost its permission.
func ConfirmDisabled(l *client.Lock) bool {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(ReleaseTimeout))
	defer cancel()
	pool, err := l.Session().Client().GetPool(ctx, l.Name())
	if err == nil && !slices.ContainsFunc(l.Slots(), pool.SlotInService) {
		return true
	}
	fmt.Fprintf(stdio.Stderr, "dlm: warning: %s of %q may still be in service; run 'dlm pools disable'\n",
		DescribeSlots(l), l.Name())
	return false
}

// DescribeSlots names the slots of a hold in a message.
func DescribeSlots(l *client.Lock) string {
	return lockview.DescribeSlots(l.Slots(), lockview.SlotNames(l.NamedSlots()))
}

// GotDirtySlot reports whether a named slot of a hold was dirty at the grant.
func GotDirtySlot(l *client.Lock) bool {
	return slices.ContainsFunc(l.NamedSlots(), func(slot client.Slot) bool { return slot.Dirty })
}

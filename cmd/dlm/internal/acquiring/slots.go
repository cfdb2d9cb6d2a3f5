package acquiring

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"dlm/client"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/stdio"
	"dlm/cmd/internal/human"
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
	fmt.Fprintf(stdio.Stderr, "dlm: warning: %s of %q may still be in service. Unless the fault is gone, run: %s\n",
		DescribeSlots(l), l.Name(), human.Plain(disableCommand(l)))
	return false
}

// disableCommand returns the command line that disables the named slots of a hold.
func disableCommand(l *client.Lock) string {
	words := []string{"dlm pools disable --", cmdline.ShellQuote(l.Name())}
	for _, slot := range l.NamedSlots() {
		words = append(words, cmdline.ShellQuote(slot.Name))
	}
	return strings.Join(words, " ")
}

// DescribeSlots names the slots of a hold in a message.
func DescribeSlots(l *client.Lock) string {
	return lockview.DescribeSlots(l.Slots(), lockview.SlotNames(l.NamedSlots()))
}

// GotDirtySlot reports whether a named slot of a hold was dirty at the grant.
func GotDirtySlot(l *client.Lock) bool {
	return slices.ContainsFunc(l.NamedSlots(), func(slot client.Slot) bool { return slot.Dirty })
}

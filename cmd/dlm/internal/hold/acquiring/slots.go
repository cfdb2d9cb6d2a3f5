package acquiring

import (
	"context"
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/internal/human"
	"dlm/internal/shell"
)

// ConfirmDisabled reports whether the release of a hold has disabled its slots with the reason given in
// why, and warns if not. A release disables nothing if the hold or its permission was lost, or if the
// slot was draining in log format 10. It is not enough that a slot is out of service, because it may be
// so for another reason, and return when that reason is removed. So ConfirmDisabled checks that each
// slot has this reason.
func ConfirmDisabled(l *client.Lock, why string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(ReleaseTimeout))
	defer cancel()
	pool, err := l.Session().Client().GetPool(ctx, l.Name())
	lacksReason := func(slot uint64) bool {
		return !slices.ContainsFunc(pool.Reasons(slot), func(r *dlmv1.SlotReason) bool { return r.GetWhy() == why })
	}
	if err == nil && !slices.ContainsFunc(l.Slots(), lacksReason) {
		return true
	}
	fmt.Fprintf(stdio.Stderr, "dlm: warning: %s of %q may still be in service, or return to it. "+
		"Unless the fault is gone, run: %s\n", DescribeSlots(l), l.Name(), human.Plain(disableCommand(l, why)))
	return false
}

// disableCommand returns the command line that disables the named slots of a hold.
func disableCommand(l *client.Lock, why string) string {
	words := []string{"dlm pools disable --why", shell.Quote(human.Printable(why)), "--", shell.Quote(l.Name())}
	for _, slot := range l.NamedSlots() {
		words = append(words, shell.Quote(slot.Name))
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

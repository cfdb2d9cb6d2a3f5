package pools

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/internal/inventory"
)

// selectSlots reads the arguments NAME and SLOT. With --select, it reads only NAME.
func (ch *change) selectSlots(cmd *cobra.Command, args []string) error {
	least, most := 2, 1+dlmv1.MaxPoolSlots
	if ch.selector != "" {
		least, most = 1, 1
	}
	args, err := ch.wait.arguments(cmd, args, least, most)
	if err != nil {
		return err
	}
	ch.pool, ch.words = args[0], args[1:]
	for _, word := range ch.words {
		if strings.Contains(word, ",") {
			return exit.Usagef("invalid slot %q: separate several slots by spaces", word)
		}
		if isSlotName(word) {
			continue
		}
		slot, err := parseNumber("slot", word, dlmv1.MaxPoolSlots-1)
		if err != nil {
			return err
		}
		ch.addSlot(slot)
	}
	return nil
}

func isSlotName(word string) bool { return inventory.CheckName(word) == nil }

func (ch *change) addSlot(slot uint64) {
	if at, found := slices.BinarySearch(ch.slots, slot); !found {
		ch.slots = slices.Insert(ch.slots, at, slot)
	}
}

// slotRequests say how to disable or enable slots.
type slotRequests struct {
	all func(ctx context.Context, words []string) (rejected uint64, err error)

	// selects reports whether to change a match of --select. disabled is nil for a slot in service.
	selects func(disabled *disabledView) bool
}

// changeSlots changes all slots at once, so that no waiter gets one of them in between.
func (ch *change) changeSlots(ctx context.Context, c *client.Client, send slotRequests) (uint64, error) {
	callCtx, cancel := ch.g.WithTimeout(ctx)
	defer cancel()
	if ch.selector != "" {
		return ch.changeSelected(callCtx, c, send)
	}
	if slices.ContainsFunc(ch.words, isSlotName) {
		if err := ch.resolveNames(callCtx, c); err != nil {
			return 0, err
		}
	}
	return send.all(callCtx, ch.words)
}

// resolveNames adds the numbers of the named slots, for the report and for --wait.
func (ch *change) resolveNames(ctx context.Context, c *client.Client) error {
	pool, err := c.GetPool(ctx, ch.pool)
	if err != nil {
		return err
	}
	slots := client.NamedSlots(pool.GetInventory())
	for _, word := range ch.words {
		at := slices.IndexFunc(slots, func(slot client.Slot) bool { return slot.Name == word })
		switch {
		case at >= 0:
			ch.addSlot(slots[at].Number)
		case !isSlotName(word):
		case pool.GetNamed():
			return exit.Errorf(exit.Absent, "the pool %q has no slot %q\nNothing was changed. Run 'dlm pools %s' to see its slots.",
				ch.pool, word, cmdline.ShellQuote(ch.pool))
		default:
			return exit.Usagef("invalid slot %q: must be a whole number from 0 to %d, because the slots of %q have no names",
				word, dlmv1.MaxPoolSlots-1, ch.pool)
		}
	}
	return nil
}

// describeSlots lists the changed slots, by name if the pool has names. pool may be nil.
func (ch *change) describeSlots(pool *View) string {
	var names []string
	if pool != nil && pool.Named {
		for _, slot := range ch.slots {
			names = append(names, pool.slotText(slot))
		}
	}
	return lockview.DescribeSlots(ch.slots, names)
}

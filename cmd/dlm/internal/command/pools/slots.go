package pools

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/internal/inventory"
	"dlm/internal/shell"
)

// selectSlots reads the arguments NAME and SLOT. With --select, it reads only NAME.
func (ch *change) selectSlots(cmd *cobra.Command, args []string, leastSlots int) error {
	least, most := 1+leastSlots, 1+dlmv1.MaxPoolSlots
	if ch.selector != "" {
		least, most, ch.reportsSelection = 1, 1, true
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

// resolveSlots finds the numbers of the chosen slots, for the report and for --wait.
func (ch *change) resolveSlots(ctx context.Context, c *client.Client) (err error) {
	if ch.selector == "" && !slices.ContainsFunc(ch.words, isSlotName) {
		return nil
	}
	if ch.before, err = c.GetPool(ctx, ch.pool); err != nil {
		return err
	}
	if ch.selector == "" {
		return ch.resolveNames(ch.before)
	}
	ch.matches, err = matchesIn(ch.before, ch.selector)
	for _, slot := range ch.matches {
		ch.addSlot(slot.Number)
	}
	return err
}

func (ch *change) resolveNames(pool client.PoolInfo) error {
	slots := client.NamedSlots(pool.GetInventory())
	for _, word := range ch.words {
		at := slices.IndexFunc(slots, func(slot client.Slot) bool { return slot.Name == word })
		switch {
		case at >= 0:
			ch.addSlot(slots[at].Number)
		case !isSlotName(word):
		case pool.GetNamed():
			return exit.Errorf(exit.Absent, "the pool %q has no slot %q\nNothing was changed. Run 'dlm pools %s' to see its slots.",
				ch.pool, word, shell.Quote(ch.pool))
		default:
			return exit.Usagef("invalid slot %q: must be a whole number from 0 to %d, because the slots of %q have no names",
				word, dlmv1.MaxPoolSlots-1, ch.pool)
		}
	}
	return nil
}

// describeSlots lists slots, by name if the pool has names. pool may be nil.
func describeSlots(pool *View, slots []uint64) string {
	var names []string
	if pool != nil && pool.Named {
		for _, slot := range slots {
			names = append(names, pool.slotText(slot))
		}
	}
	return lockview.DescribeSlots(slots, names)
}

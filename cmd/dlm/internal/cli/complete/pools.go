package complete

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
)

// Pools completes a pool's name as the first argument.
func Pools(g *cli.Globals) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			for p, err := range c.Pools(ctx, prefix) {
				if err != nil || !add(p.GetPool()) {
					return
				}
			}
		})
	}
}

// PoolAndSlot completes a pool's name as the first argument. For later arguments it offers the pool's
// slots for which match returns true.
func PoolAndSlot(g *cli.Globals, match func(client.PoolInfo, uint64) bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return Pools(g)(cmd, args, prefix)
		}
		return Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			p, err := c.GetPool(ctx, args[0])
			if err != nil {
				return
			}
			names := map[uint64]string{}
			for _, r := range p.GetInventory() {
				names[r.GetFirst()] = r.GetNamed().GetName()
			}
			for slot := range uint64(dlmv1.MaxPoolSlots) {
				text := cmp.Or(names[slot], strconv.FormatUint(slot, 10))
				if slices.Contains(args[1:], text) {
					continue
				}
				if match(p, slot) && strings.HasPrefix(text, prefix) && !add(text) {
					return
				}
			}
		})
	}
}

// Selector completes the last term of a selector, for the pool in the first argument.
func Selector(g *cli.Globals) cobra.CompletionFunc {
	return fromInventory(g, func(slot client.Slot, prefix string) []string {
		earlier := prefix[:strings.LastIndex(prefix, ",")+1]
		words := []string{earlier + "name=" + slot.Name}
		for _, key := range slices.Sorted(maps.Keys(slot.Attributes)) {
			words = append(words, earlier+key+"="+slot.Attributes[key])
		}
		return words
	})
}

// SlotName completes the name of a slot, for the pool in the first argument.
func SlotName(g *cli.Globals) cobra.CompletionFunc {
	return fromInventory(g, func(slot client.Slot, _ string) []string { return []string{slot.Name} })
}

func fromInventory(g *cli.Globals, words func(slot client.Slot, prefix string) []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return Collect(g, func(ctx context.Context, c *client.Client, add func(string) bool) {
			p, _ := c.GetPool(ctx, args[0]) // after an error there is nothing to offer
			for _, slot := range client.NamedSlots(p.GetInventory()) {
				for _, word := range words(slot, prefix) {
					if strings.HasPrefix(word, prefix) && !add(word) {
						return
					}
				}
			}
		})
	}
}

package complete

import (
	"context"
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

// PoolAndSlot completes a pool's name, then those of its slots that match.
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
			for slot := range uint64(dlmv1.MaxPoolSlots) {
				text := strconv.FormatUint(slot, 10)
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

package pools

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/complete"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/internal/human"
)

// The server knows no selectors in a change. So --select reads the inventory, and then sends names.

func addSelect(g *cli.Globals, cmd *cobra.Command, selector *string, usage string) {
	cmd.Flags().Var(cmdline.Selector(selector, "use name!= to select all slots"), "select", usage)
	_ = cmd.RegisterFlagCompletionFunc("select", complete.Selector(g))
}

// matchesIn returns the slots of a pool that a selector matches. It fails if there are none.
func matchesIn(p client.PoolInfo, selector string) ([]client.Slot, error) {
	if !p.GetNamed() {
		return nil, exit.Usagef("--select needs named slots, and %q has none; 'dlm pools apply' names them", p.GetPool())
	}
	matches := lockview.Selected(client.NamedSlots(p.GetInventory()), selector)
	if len(matches) == 0 {
		return nil, exit.Errorf(exit.Absent, "no slot of the pool %q matches %q\n"+
			"Run 'dlm pools %s' to see the slots and their attributes.",
			p.GetPool(), selector, cmdline.ShellQuote(p.GetPool()))
	}
	return matches, nil
}

// keepOnly drops the other slots from the lists of a view. Its counts still describe the whole pool.
func (v *View) keepOnly(matches []client.Slot) {
	isOther := func(number uint64) bool {
		return !slices.ContainsFunc(matches, func(slot client.Slot) bool { return slot.Number == number })
	}
	v.Slots = slices.DeleteFunc(v.Slots, func(s slotView) bool { return isOther(s.Slot) })
	v.Disabled = slices.DeleteFunc(v.Disabled, func(d disabledView) bool { return isOther(d.Slot) })
}

// selection is what disable or enable has done to the matches of --select.
type selection struct {
	Changed []string       `json:"changed" doc:"names of the slots that the command has disabled or enabled"`
	Skipped []disabledView `json:"skipped" doc:"the matches that were disabled before, and stay so with their reason"`
}

// changeSelected changes the matches of --select in one request, or sends none if nothing is left to do.
func (ch *change) changeSelected(ctx context.Context, c *client.Client, send slotRequests) (rejected uint64, err error) {
	p, err := c.GetPool(ctx, ch.pool)
	if err != nil {
		return 0, err
	}
	matches, err := matchesIn(p, ch.selector)
	if err != nil {
		return 0, err
	}
	disabled := map[uint64]*disabledView{}
	for _, d := range viewOf(p).Disabled {
		disabled[d.Slot] = &d
	}
	ch.selection = &selection{Changed: []string{}, Skipped: []disabledView{}}
	var numbers []uint64
	for _, slot := range matches {
		numbers = append(numbers, slot.Number)
		switch d := disabled[slot.Number]; {
		case send.selects(d):
			ch.selection.Changed = append(ch.selection.Changed, slot.Name)
		case d != nil:
			ch.selection.Skipped = append(ch.selection.Skipped, *d)
		}
	}
	ch.done += " " + lockview.ListSlots(ch.selection.Changed)
	ch.drain = disabledSlots(numbers, lockview.ListSlots(lockview.SlotNames(matches)))
	if len(ch.selection.Changed) == 0 {
		return 0, nil
	}
	return send.all(ctx, ch.selection.Changed)
}

// skippedLines names the skipped slots, with a line for each reason. s may be nil.
func (s *selection) skippedLines(w io.Writer) {
	if s == nil {
		return
	}
	var reasons []string
	names := map[string][]string{}
	for _, d := range s.Skipped {
		if names[d.Why] == nil {
			reasons = append(reasons, d.Why)
		}
		names[d.Why] = append(names[d.Why], d.Name)
	}
	for _, why := range reasons {
		reason := " without a reason"
		if why != "" {
			reason = ": " + human.Printable(why)
		}
		output.Line(w, fmt.Sprintf("skipped %s, disabled earlier%s", lockview.ListSlots(names[why]), reason))
	}
}

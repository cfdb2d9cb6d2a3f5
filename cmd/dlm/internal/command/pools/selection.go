package pools

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/shell"
)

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
			p.GetPool(), selector, shell.Quote(p.GetPool()))
	}
	return matches, nil
}

// keepOnly removes all slots but the matches from the lists of a view. The view's counts still describe
// the whole pool.
func (v *View) keepOnly(matches []client.Slot) {
	isOther := func(number uint64) bool {
		return !slices.ContainsFunc(matches, func(slot client.Slot) bool { return slot.Number == number })
	}
	v.Slots = slices.DeleteFunc(v.Slots, func(s slotView) bool { return isOther(s.Slot) })
	v.Disabled = slices.DeleteFunc(v.Disabled, func(d disabledView) bool { return isOther(d.Slot) })
}

// selection is what disable or enable has done to slots that it has chosen by a selector or a reason.
type selection struct {
	Changed []string       `json:"changed" doc:"names, or else numbers, of the slots that the command has given its reason, or has returned to service"`
	Skipped []disabledView `json:"skipped" doc:"the other chosen slots that are disabled, and stay so"`
}

// choose returns the names of the slots that match --select and for which wanted is true. It records
// those slots as changed.
func (ch *change) choose(wanted func(slot uint64) bool) (names []string) {
	for _, slot := range ch.matches {
		if wanted(slot.Number) {
			names, ch.changed = append(names, slot.Name), append(ch.changed, slot.Number)
		}
	}
	return names
}

// selectionIn divides the chosen slots into changed and skipped ones. after is the pool after the
// change, or nil if it could not be read. It is then unknown whether an enabled slot stays disabled for
// another reason.
func (ch *change) selectionIn(after *View) *selection {
	s := &selection{Changed: []string{}, Skipped: []disabledView{}}
	if after == nil {
		after = new(viewOf(ch.before))
		after.Disabled = nil
		if ch.enables {
			ch.done = "removed the reason of"
		}
	}
	changed := slices.Clone(ch.changed)
	for _, d := range after.Disabled {
		chosen := len(ch.slots) == 0 || slices.Contains(ch.slots, d.Slot)
		if ch.enables {
			changed = slices.DeleteFunc(changed, func(slot uint64) bool { return slot == d.Slot })
		}
		if chosen && !slices.Contains(changed, d.Slot) {
			s.Skipped = append(s.Skipped, d)
		}
	}
	for _, slot := range changed {
		s.Changed = append(s.Changed, after.slotText(slot))
	}
	return s
}

// skippedLines names the skipped slots, with one line for each reason why they are still disabled. s may
// be nil.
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
		names[d.Why] = append(names[d.Why], cmp.Or(d.Name, fmt.Sprint(d.Slot)))
	}
	for _, why := range reasons {
		reason := " without a reason"
		if why != "" {
			reason = ": " + human.Printable(why)
		}
		output.Line(w, fmt.Sprintf("skipped %s, still disabled%s", lockview.ListSlots(names[why]), reason))
	}
}

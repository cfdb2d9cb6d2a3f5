package pools

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// ApplyView is what `pools apply` prints.
type ApplyView struct {
	Pool     string       `json:"pool" doc:"pool name"`
	DryRun   bool         `json:"dry_run" doc:"true with --dry-run"`
	Changes  []slotChange `json:"changes" doc:"the slots that differ, in ascending order"`
	Rejected uint64       `json:"rejected_waiters" doc:"number of waiters that too few slots match afterwards"`
}

type slotChange struct {
	Action string            `json:"action" doc:"add, change or remove"`
	Slot   uint64            `json:"slot" doc:"slot number"`
	Name   string            `json:"name,omitempty" doc:"slot name; absent if a slot without one is removed"`
	Before map[string]string `json:"before,omitempty" doc:"its attributes before"`
	After  map[string]string `json:"after,omitempty" doc:"its attributes afterwards"`
}

const (
	actionAdd    = "add"
	actionChange = "change"
	actionRemove = "remove"
)

func viewApplied(pool string, applied client.Applied, dryRun bool) ApplyView {
	v := ApplyView{Pool: pool, DryRun: dryRun, Changes: []slotChange{}, Rejected: applied.Rejected}
	for _, x := range applied.Changes {
		v.Changes = append(v.Changes, viewSlotChange(x))
	}
	slices.SortStableFunc(v.Changes, func(a, b slotChange) int { return cmp.Compare(a.Slot, b.Slot) })
	return v
}

func viewSlotChange(x client.SlotChange) slotChange {
	v := slotChange{Action: actionAdd, Slot: x.Number}
	if x.Before != nil {
		v.Action, v.Name, v.Before = actionChange, x.Before.Name, x.Before.Attributes
	}
	if x.After == nil {
		v.Action = actionRemove
	} else {
		v.Name, v.After = x.After.Name, x.After.Attributes
	}
	return v
}

func (v ApplyView) table(w io.Writer) {
	pool := human.Printable(v.Pool)
	if len(v.Changes) == 0 {
		output.Line(w, pool+": no changes")
		return
	}
	count := map[string]int{}
	output.Line(w, "ACTION", "SLOT", "NAME", "ATTRIBUTES")
	for _, x := range v.Changes {
		count[x.Action]++
		output.Line(w, x.Action, x.Slot, human.Printable(cmp.Or(x.Name, "-")), x.difference())
	}
	summary, rejected := "%s: %d added, %d changed, %d removed", "rejected "
	if v.DryRun {
		summary, rejected = "%s: would add %d, change %d and remove %d (dry run)", "would reject "
	}
	output.Line(w, fmt.Sprintf(summary, pool, count[actionAdd], count[actionChange], count[actionRemove]))
	if v.Rejected > 0 {
		output.Line(w, rejected+output.Count(int(v.Rejected), "waiter")+" that too few slots match")
	}
}

// difference describes the attributes that differ.
func (x slotChange) difference() string {
	before := lockview.DescribeAttributes(without(x.Before, x.After))
	after := lockview.DescribeAttributes(without(x.After, x.Before))
	switch x.Action {
	case actionAdd:
		return after
	case actionRemove:
		return before
	}
	return before + " -> " + after
}

// without returns the entries of a that b lacks, or has with another value.
func without(a, b map[string]string) map[string]string {
	rest := maps.Clone(a)
	maps.DeleteFunc(rest, func(key, value string) bool {
		other, found := b[key]
		return found && other == value
	})
	return rest
}

package pools

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// View is one pool as printed.
type View struct {
	Pool      string         `json:"pool" doc:"pool name"`
	State     string         `json:"state" doc:"available, blocked, full, paused, or exclusive while an exclusive hold has the whole pool"`
	Size      uint64         `json:"size" doc:"number of slots"`
	InService uint64         `json:"in_service" doc:"number of slots below the size that are not disabled"`
	Taken     uint64         `json:"taken" doc:"number of slots that are held"`
	Draining  uint64         `json:"draining" doc:"number of held slots that are out of service"`
	Waiters   uint64         `json:"waiters" doc:"number of waiters"`
	Disabled  []disabledView `json:"disabled" doc:"disabled slots, in ascending order; with --select, only its matches"`
	Slots     []slotView     `json:"slots,omitempty" doc:"only for 'dlm pools NAME': the slots that are below the size, held or disabled; with --select, only its matches"`

	Named  bool     `json:"named,omitempty" doc:"true if the slots have names"`
	Vacant []uint64 `json:"vacant,omitempty" doc:"named pools only: the numbers without a slot, which size counts and the table's SIZE does not"`

	MissingSlots uint64  `json:"missing_slots,omitempty" doc:"slots that the next waiter needs beyond those in service for it"`
	Delayed      bool    `json:"delayed,omitempty" doc:"true during a lock-delay, in which the pool grants nothing"`
	DelaySecs    float64 `json:"delay_seconds,omitempty" doc:"remaining lock-delay; in a list, for up to 20 pools"`

	Shortages    []lockview.Shortage `json:"shortages,omitempty" doc:"named pools only, in any state: the waiters with too few matching slots in service, in up to 8 groups"`
	ShortWaiters uint64              `json:"short_waiters,omitempty" doc:"number of all such waiters"`

	NextWaiter *lockview.Party `json:"next_waiter,omitempty" doc:"the waiter whose turn it is (in a named pool, the oldest), with what blocks it; in a list, for up to 20 pools"`

	delay time.Duration
	named map[uint64]client.Slot
}

type disabledView struct {
	Slot     uint64 `json:"slot" doc:"slot number"`
	Name     string `json:"name,omitempty" doc:"named pools only: slot name"`
	Why      string `json:"why,omitempty" doc:"the texts of its reasons, joined by semicolons, and cut to 256 bytes"`
	By       string `json:"by,omitempty" doc:"as in its oldest reason"`
	ByClient string `json:"by_client,omitempty" doc:"as in its oldest reason"`
	Since    string `json:"since,omitempty" doc:"as in its oldest reason"`

	Reasons []reasonView `json:"reasons" doc:"why it is disabled, oldest first"`
}

type reasonView struct {
	Why      string `json:"why,omitempty" doc:"text of --why"`
	By       string `json:"by,omitempty" doc:"user, host and process that added the reason"`
	ByClient string `json:"by_client,omitempty" doc:"their authenticated client name"`
	Since    string `json:"since,omitempty" doc:"when, by the leader's clock, in RFC 3339"`

	localSince string
}

type slotView struct {
	Slot   uint64          `json:"slot" doc:"slot number"`
	State  string          `json:"state" doc:"free, held, draining or disabled"`
	Holder *lockview.Party `json:"holder,omitempty" doc:"its holder, or the exclusive holder of the pool"`

	Name       string            `json:"name,omitempty" doc:"named pools only: slot name"`
	Attributes map[string]string `json:"attributes,omitempty" doc:"named pools only: its attributes"`
	Dirty      *bool             `json:"dirty,omitempty" doc:"named pools only: true from a grant until a release as clean"`
}

func viewOf(p client.PoolInfo) View {
	v := View{
		Pool: p.GetPool(), State: lockview.PoolState(p), Size: p.GetSize(), InService: p.GetInService(),
		Taken: p.GetTaken(), Draining: p.GetDraining(), Waiters: p.GetWaiters(), Disabled: []disabledView{},
		MissingSlots: p.GetMissingSlots(), Delayed: p.GetDelayedUntil() != 0,
		Named: p.GetNamed(), Vacant: client.SlotNumbers(p.GetVacant()), named: map[uint64]client.Slot{},
		Shortages: viewShortages(p.GetShortages()), ShortWaiters: p.GetShortWaiters(),
	}
	for _, slot := range client.NamedSlots(p.GetInventory()) {
		v.named[slot.Number] = slot
	}
	for _, d := range p.GetDisabled() {
		v.Disabled = append(v.Disabled, viewDisabled(d, v.named[d.GetSlot()].Name))
	}
	return v
}

// slotText returns a slot's name, or else its number.
func (v View) slotText(slot uint64) string { return cmp.Or(v.named[slot].Name, fmt.Sprint(slot)) }

// nameSlots adds the inventory to Slots.
func (v *View) nameSlots() {
	for i := range v.Slots {
		s := &v.Slots[i]
		if named, ok := v.named[s.Slot]; ok {
			s.Name, s.Attributes, s.Dirty = named.Name, named.Attributes, &named.Dirty
		}
	}
}

func viewDisabled(d *dlmv1.DisabledSlot, name string) disabledView {
	v := disabledView{Slot: d.GetSlot(), Name: name, Why: d.GetWhy(), By: d.GetByLabel(), ByClient: d.GetByWho()}
	for _, r := range d.AllReasons() {
		v.Reasons = append(v.Reasons, viewReason(r))
	}
	v.Since = v.Reasons[0].Since
	return v
}

func viewReason(r *dlmv1.SlotReason) reasonView {
	v := reasonView{Why: r.GetWhy(), By: r.GetByLabel(), ByClient: r.GetByWho(), localSince: "-"}
	if r.GetUnixMillis() != 0 {
		since := time.UnixMilli(int64(r.GetUnixMillis()))
		v.Since, v.localSince = since.UTC().Format(time.RFC3339), since.Format(time.DateTime+" MST")
	}
	return v
}

func slotsOf(l client.LockInfo) (slots []slotView) {
	pool, holders := lockview.PoolOf(l), map[uint64]*lockview.Party{}
	var exclusive *lockview.Party
	for i, party := range lockview.Holders(l) {
		if l.GetHolders()[i].GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
			exclusive = &party
		}
		for _, slot := range party.Slots {
			holders[slot] = &party
		}
		party.Slots, party.SlotNames = nil, nil // or the output would repeat this list for each slot
	}
	for slot := range uint64(dlmv1.MaxPoolSlots) {
		if pool.SlotInService(slot) || holders[slot] != nil || pool.SlotDisabled(slot) {
			holder := cmp.Or(holders[slot], exclusive)
			state := slotState(pool.SlotInService(slot), holder != nil)
			slots = append(slots, slotView{Slot: slot, State: state, Holder: holder})
		}
	}
	return slots
}

func slotState(inService, held bool) string {
	switch {
	case inService && held:
		return "held"
	case inService:
		return "free"
	case held:
		return "draining"
	}
	return "disabled"
}

// poolTable writes a table of pools, and a second table with the reasons of any disabled slots.
func poolTable(w io.Writer, all []View) {
	output.Line(w, "POOL", "STATE", "SIZE", "IN-SERVICE", "TAKEN", "DRAINING", "WAITERS")
	for _, v := range all {
		size := v.Size - uint64(len(v.Vacant))
		output.Line(w, human.Printable(v.Pool), v.State, size, v.InService, v.Taken, v.Draining, v.Waiters)
	}
	if !slices.ContainsFunc(all, func(v View) bool { return len(v.Disabled) > 0 }) {
		return
	}
	output.Line(w)
	output.Line(w, "POOL", "DISABLED-SLOT", "SINCE", "BY", "WHY")
	for _, v := range all {
		for _, d := range v.Disabled {
			slot := human.Printable(v.slotText(d.Slot))
			for _, r := range d.Reasons {
				by := lockview.Party{Label: cmp.Or(r.By, "-"), Client: r.ByClient}.Who()
				output.Line(w, human.Printable(v.Pool), slot, r.localSince, by, human.Printable(cmp.Or(r.Why, "-")))
			}
		}
	}
}

func slotTable(w io.Writer, v View) {
	if len(v.Slots) == 0 {
		return
	}
	line := func(number any, named, use []any) {
		if !v.Named {
			named = nil
		}
		output.Line(w, slices.Concat([]any{number}, named, use)...)
	}
	output.Line(w)
	line("SLOT", []any{"NAME", "ATTRIBUTES", "DIRTY"}, []any{"STATE", "TOKEN", "SINCE", "WHO"})
	for _, s := range v.Slots {
		line(s.Slot, []any{human.Printable(s.Name), lockview.DescribeAttributes(s.Attributes), s.dirtyCell()}, s.useCells())
	}
}

func (s slotView) dirtyCell() string {
	switch {
	case s.Dirty == nil, s.Holder != nil && !s.Holder.Kept: // a held slot is clean or dirty only after its release
		return "-"
	case *s.Dirty:
		return "yes"
	}
	return "no"
}

func (s slotView) useCells() []any {
	h, state := s.Holder, s.State
	if h == nil {
		return []any{state, "-", "-", "-"}
	}
	if h.Revoked || h.Kept {
		state += " (" + h.State() + ")"
	}
	return []any{state, h.Token, h.Ago(), h.Who()}
}

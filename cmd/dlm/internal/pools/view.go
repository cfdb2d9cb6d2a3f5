package pools

import (
	"cmp"
	"io"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/output"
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
	Disabled  []disabledView `json:"disabled" doc:"disabled slots, in ascending order"`
	Slots     []slotView     `json:"slots,omitempty" doc:"only for 'dlm pools NAME': the slots that are below the size, held or disabled"`

	MissingSlots uint64  `json:"missing_slots,omitempty" doc:"slots that the next waiter needs beyond those in service for it"`
	Delayed      bool    `json:"delayed,omitempty" doc:"true during a lock-delay, in which the pool grants nothing"`
	DelaySecs    float64 `json:"delay_seconds,omitempty" doc:"remaining lock-delay; in a list, for up to 20 pools"`

	NextWaiter *lockview.Party `json:"next_waiter,omitempty" doc:"the waiter whose turn it is, with what blocks it; in a list, for up to 20 pools"`

	delay time.Duration
}

type disabledView struct {
	Slot     uint64 `json:"slot" doc:"slot number"`
	Why      string `json:"why,omitempty" doc:"text of --why"`
	By       string `json:"by,omitempty" doc:"user, host and process that disabled it"`
	ByClient string `json:"by_client,omitempty" doc:"their authenticated client name"`
	Since    string `json:"since,omitempty" doc:"when, by the leader's clock, in RFC 3339"`

	localSince string
}

type slotView struct {
	Slot   uint64          `json:"slot" doc:"slot number"`
	State  string          `json:"state" doc:"free, held, draining or disabled"`
	Holder *lockview.Party `json:"holder,omitempty" doc:"its holder, or the exclusive holder of the pool"`
}

func viewOf(p client.PoolInfo) View {
	v := View{
		Pool: p.GetPool(), State: lockview.PoolState(p), Size: p.GetSize(), InService: p.GetInService(),
		Taken: p.GetTaken(), Draining: p.GetDraining(), Waiters: p.GetWaiters(), Disabled: []disabledView{},
		MissingSlots: p.GetMissingSlots(), Delayed: p.GetDelayedUntil() != 0,
	}
	for _, d := range p.GetDisabled() {
		v.Disabled = append(v.Disabled, viewDisabled(d))
	}
	return v
}

func viewDisabled(d *dlmv1.DisabledSlot) disabledView {
	v := disabledView{Slot: d.GetSlot(), Why: d.GetWhy(), By: d.GetByLabel(), ByClient: d.GetByWho(), localSince: "-"}
	if d.GetUnixMillis() != 0 {
		since := time.UnixMilli(int64(d.GetUnixMillis()))
		v.Since, v.localSince = since.UTC().Format(time.RFC3339), since.Format(time.DateTime+" MST")
	}
	return v
}

func slotsOf(l client.LockInfo) (slots []slotView) {
	pool, holders := lockview.PoolOf(l), map[uint64]*lockview.Party{}
	var exclusive *lockview.Party
	for _, h := range l.GetHolders() {
		party := lockview.OfHolder(h, l.Stamp)
		if h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
			exclusive = &party
		}
		for _, slot := range party.Slots {
			holders[slot] = &party
		}
		party.Slots = nil // each of its slots would repeat the list
	}
	for slot := range uint64(dlmv1.MaxPoolSlots) {
		if slot < pool.GetSize() || holders[slot] != nil || pool.SlotDisabled(slot) {
			holder := cmp.Or(holders[slot], exclusive)
			slots = append(slots, slotView{slot, slotState(pool.SlotInService(slot), holder != nil), holder})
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

// poolTable writes a table of pools, and one of their disabled slots if there are any.
func poolTable(w io.Writer, all []View) {
	output.Line(w, "POOL", "STATE", "SIZE", "IN-SERVICE", "TAKEN", "DRAINING", "WAITERS")
	for _, v := range all {
		output.Line(w, human.Printable(v.Pool), v.State, v.Size, v.InService, v.Taken, v.Draining, v.Waiters)
	}
	if !slices.ContainsFunc(all, func(v View) bool { return len(v.Disabled) > 0 }) {
		return
	}
	output.Line(w)
	output.Line(w, "POOL", "DISABLED-SLOT", "SINCE", "BY", "WHY")
	for _, v := range all {
		for _, d := range v.Disabled {
			by := lockview.Party{Label: cmp.Or(d.By, "-"), Client: d.ByClient}.Who()
			output.Line(w, human.Printable(v.Pool), d.Slot, d.localSince, by, human.Printable(cmp.Or(d.Why, "-")))
		}
	}
}

func slotTable(w io.Writer, slots []slotView) {
	if len(slots) == 0 {
		return
	}
	output.Line(w)
	output.Line(w, "SLOT", "STATE", "TOKEN", "SINCE", "WHO")
	for _, s := range slots {
		h, state := s.Holder, s.State
		if h == nil {
			output.Line(w, s.Slot, state, "-", "-", "-")
			continue
		}
		if h.Revoked || h.Kept {
			state += " (" + h.State() + ")"
		}
		output.Line(w, s.Slot, state, h.Token, human.Span(h.Age)+" ago", h.Who())
	}
}

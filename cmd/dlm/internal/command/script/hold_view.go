package script

import (
	"context"
	"fmt"
	"io"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// HoldView is a hold as printed.
type HoldView struct {
	Lock     string   `json:"lock" doc:"lock name"`
	Token    uint64   `json:"token" doc:"fencing token"`
	Session  uint64   `json:"session" doc:"ID of the holding session"`
	Mode     string   `json:"mode" doc:"exclusive or shared"`
	LeftSecs float64  `json:"lease_seconds" doc:"time until the hold expires unless renewed"`
	Slots    []uint64 `json:"slots,omitempty" doc:"semaphores only: the hold's slots, if its weight is at most 1024"`

	NamedSlots []lockview.NamedSlot `json:"named_slots,omitempty" doc:"named pools only: those slots as of the grant"`

	named   []client.Slot
	left    time.Duration
	limited bool
}

func (v *HoldView) setSlots(numbers []uint64, named []client.Slot) {
	v.Slots, v.named = numbers, named
	for _, slot := range named {
		v.NamedSlots = append(v.NamedSlots, lockview.NamedSlot(slot))
	}
}

// localView describes a hold from the client's own state. It is the fallback if readHold fails.
func localView(lock string, token, session uint64, shared bool, left time.Duration) HoldView {
	mode := dlmv1.Mode_MODE_EXCLUSIVE
	if shared {
		mode = dlmv1.Mode_MODE_SHARED
	}
	return HoldView{
		Lock: lock, Token: token, Session: session, Mode: output.ModeName(mode), LeftSecs: left.Seconds(), left: left,
	}
}

// readHold reads a hold and its remaining lease from the server. ok is false if the hold is no longer
// valid. Callers must tolerate an error (see cli.WithDetailTimeout).
func readHold(ctx context.Context, c *client.Client, lock string, token uint64) (v HoldView, ok bool, err error) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	info, err := c.GetLock(ctx, lock)
	if err != nil {
		return v, false, err
	}
	for _, h := range info.GetHolders() {
		if h.GetToken() == token && !h.GetRevoked() && !h.GetKept() {
			p := lockview.OfHolder(h, info.Stamp)
			v = HoldView{
				Lock: lock, Token: token, Session: p.Session, Mode: p.Mode,
				LeftSecs: p.LeftSecs, left: p.Left, limited: p.Limited,
			}
			v.setSlots(p.Slots, client.NamedSlots(h.GetSlots()))
			return v, true, nil
		}
	}
	return v, false, nil
}

func holdTable(v HoldView) func(w io.Writer) {
	return func(w io.Writer) {
		left := human.Span(v.left)
		if v.limited {
			left += " (hold limit)"
		}
		output.Pairs(w, "lock", human.Printable(v.Lock), "token", v.Token, "session", v.Session, "mode", v.Mode,
			"ends in", left)
		if len(v.Slots) > 0 {
			output.Pairs(w, "slots", lockview.JoinSlots(v.Slots))
		}
		for _, slot := range v.named {
			mark := "clean"
			if slot.Dirty {
				mark = "dirty"
			}
			output.Line(w, fmt.Sprint("slot ", slot.Number), human.Printable(slot.Name), mark,
				lockview.DescribeAttributes(slot.Attributes))
		}
	}
}

package trace

import (
	"fmt"
	"slices"
	"time"

	"dlm/sim/internal/observe"
)

// claim is a hold that a library has reported to its application.
type claim struct {
	observe.Hold
	incarnation uint64
	held        bool
	end         time.Duration // on the client's clock
	event       uint64        // the event that began the claim, or last moved its end
}

// Claimed starts tracking a hold that a library has reported to its application.
func (t *Tracer) Claimed(h observe.Hold) {
	if t != nil {
		t.claims = append(t.claims, &claim{Hold: h, incarnation: h.Client.Incarnation(), event: t.sim.Cause})
	}
}

// Step records how the clients' leases have changed. It must follow every step of the simulation.
func (t *Tracer) Step() {
	if t == nil {
		return
	}
	t.claims = slices.DeleteFunc(t.claims, t.updateClaim)
}

// updateClaim records any change to a claim, and reports whether the claim has ended.
func (t *Tracer) updateClaim(cl *claim) (over bool) {
	c := cl.Client
	e := Event{
		Lane: ClientLane(c.ID()), Shared: cl.Shared, Locks: []string{cl.Lock}, Sessions: []uint64{cl.Session},
		Tokens: []uint64{cl.Token},
		Causes: []uint64{cl.event},
	}
	if by := t.rec.Event(t.sim.Cause); cl.held && by != nil && by.Lane == e.Lane {
		e.Causes = []uint64{by.ID, cl.event}
	}
	end, known := time.Duration(0), false
	if c.Up() && c.Incarnation() == cl.incarnation {
		end, known = c.Library().LeaseEnd(cl.Session, cl.Lock, cl.Token)
	}
	held := known && c.LocalTime() < end
	hold := fmt.Sprintf("%s, token %d", cl.Lock, cl.Token)
	switch {
	case held && !cl.held:
		e.Kind, e.Until, e.Causes = KindHeld, c.TrueTimeOf(end), []uint64{cl.event, t.grants[cl.Token]}
		e.Text = fmt.Sprintf("says that it holds %s (%s), at the longest until %.6f",
			hold, modeText(cl.Shared), e.Until.Seconds())
	case held && end != cl.end:
		e.Kind, e.Until = KindLease, c.TrueTimeOf(end)
		e.Text = fmt.Sprintf("says that it holds %s until %.6f", hold, e.Until.Seconds())
	case !held:
		if cl.held {
			e.Kind, e.Text = KindUnheld, "says no longer that it holds "+hold
			switch {
			case !c.Up() || c.Incarnation() != cl.incarnation:
				e.What = "crash"
			case known:
				e.What, e.Causes = "lapsed", []uint64{cl.event}
				e.Text += ": its lease is over by its own clock"
			}
			t.add(e)
		}
		return true
	default:
		return false
	}
	cl.held, cl.end = true, end
	cl.event = t.add(e)
	return false
}

package trace

import (
	"fmt"
	"time"

	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// Up records that a process starts.
func (t *Tracer) Up(lane Lane, format string, args ...any) {
	if t != nil {
		id := t.addAsCause(Event{Lane: lane, Client: -1, Kind: KindUp, Text: fmt.Sprintf(format, args...)})
		if lane.Machine == Server {
			t.servers[lane.Number].upEvent = id
		}
	}
}

// Down records that a process ends. f is the fault that caused that, or nil.
func (t *Tracer) Down(lane Lane, what string, f *spec.Fault, text string) {
	if t == nil {
		return
	}
	e := Event{Lane: lane, Client: -1, Kind: KindDown, What: what, Text: text}
	if f != nil {
		e.Causes = []uint64{t.faults[f], t.sim.Cause}
	}
	t.addAsCause(e)
	if lane.Machine == Server {
		v := t.servers[lane.Number]
		v.arrived, v.batch, v.written, v.leads = map[requestKey]uint64{}, nil, 0, false
	}
}

// Fault records that a fault of the plan is injected. A disk fault may take effect later. details is
// appended to the text, and until is the end of the fault, or 0.
func (t *Tracer) Fault(f *spec.Fault, lane Lane, details string, until time.Duration) {
	if t == nil {
		return
	}
	id := t.addAsCause(Event{
		Lane: lane, Client: -1, Kind: KindFault, What: string(f.Kind), Until: until,
		Text: "fault: " + string(f.Kind) + details,
	})
	t.faults[f] = id
	if lane.Machine == Disk {
		t.servers[lane.Number].diskFault = id
	}
}

// Freeze records that a process stalls for d.
func (t *Tracer) Freeze(lane Lane, d time.Duration, text string) {
	if t != nil {
		t.addAsCause(Event{
			Lane: lane, Client: -1, Kind: KindFreeze, Until: t.sim.Now() + d, Text: text + " for " + Duration(d),
		})
	}
}

// Leadership records whether a server has gained or lost leadership in its last step.
func (t *Tracer) Leadership(v observe.Server) {
	if t == nil {
		return
	}
	node := v.Node()
	t.recordRole(v, node.Leading(), node.Term())
	if node.Leading() {
		t.compareAfterRestart(v, node.Applied())
	}
}

// recordRole records a change of a server's role, unless it is the only server.
func (t *Tracer) recordRole(v observe.Server, leads bool, term uint64) {
	if len(t.servers) == 1 || t.servers[v.ID()].leads == leads {
		return
	}
	t.servers[v.ID()].leads = leads
	e := Event{
		Lane: ServerLane(v.ID()), Client: -1, Kind: KindLead, What: "leads",
		Text: fmt.Sprintf("leads in term %d", term),
	}
	if !leads {
		e.What, e.Text = "follows", fmt.Sprintf("leads no longer, after term %d", term)
	}
	t.add(e)
}

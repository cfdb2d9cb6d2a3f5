package wholecluster

import (
	"context"
	"time"

	"pgregory.net/rapid"

	"dlm/client"
)

const (
	actStarve action = "let neighbors take a machine's CPU time under those clients"

	aFollower   variant = "from a follower"
	allMachines variant = "from all machines alike"
)

const (
	// starvedFor is how long the neighbors are busy.
	starvedFor = 25 * sec
	// givesWayWithin is how long a starved leader may keep leading, from the first neighbor's start.
	givesWayWithin = 10 * sec
	// timeSlice is how long a starved server runs at a time.
	timeSlice = tick
)

// starvationPlanOf returns the starvation plan of a seed.
func starvationPlanOf(seed int) plan { return example(drawStarvationPlan, seed) }

// drawStarvationPlan draws a fleet in which one server runs only now and then. step.down is how long
// it may wait for a time slice.
func drawStarvationPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	event := step{
		action: actStarve, variant: oneOf(t, "", "", "", aFollower, allMachines), machine: leader,
		load: oneOf(t, 2, 5, 10), down: oneOf(t, 400*ms, 700*ms, 1200*ms, 2*sec),
	}
	if event.variant == allMachines {
		event.load, event.down = 2, 400*ms // more would cost locks, whoever leads
	}
	p.steps = []step{
		{action: actGrow, count: oneOf(t, 3, 3, 5), flags: flags{join: joinAll}},
		{action: actStartHolders, variant: oneOf(t, "", "", byServiceName), holders: oneOf(t, 70, 100, 200)},
		event,
	}
	return p
}

// starve requires that a starved leader gives way, and that leadership stays where no move would help.
// No holder may lose its lock.
func (w *world) starve(s step) {
	w.calm()
	w.limitCPU(s.load, false)
	defer w.limitCPU(0, false)
	w.pause(holderTTL / 2)
	first := w.leader
	starved := []*machine{first}
	switch s.variant {
	case aFollower:
		starved = []*machine{w.next(first)}
	case allMachines:
		starved = w.fleet
	}
	w.disturb(starvedFor + s.down)
	began := time.Now()
	w.stealCPU(starved, s.down, began)
	if s.variant != "" {
		if other := w.awaitLeaderAmong(w.others(first), starvedFor); other != nil {
			w.ledger.fail("needless election: %s leads in place of %s", other.name, first.name)
		}
		return
	}
	for first.leads() && time.Since(began) < givesWayWithin {
		w.advance()
	}
	w.count("starved leaders")
	w.counts["starved leaders: milliseconds until they gave way"] += int(time.Since(began).Milliseconds())
	if w.awaitLeaderAmong(starved, starvedFor/2) != nil {
		w.ledger.fail("a starved leader keeps leading: %s", first.name)
	}
	w.checkPromptGrant()
}

// stealCPU stops the machines' servers after each time slice, for up to longest. The stops grow as
// the neighbors start one by one: a sudden long one would look like a crash.
func (w *world) stealCPU(machines []*machine, longest time.Duration, began time.Time) {
	if time.Since(began) > starvedFor {
		return
	}
	wait := min(longest, 2*timeSlice+time.Since(began)/2)
	wait -= time.Duration(w.rng.Int64N(int64(wait / 2)))
	for _, m := range machines {
		w.net.stall(m.host, wait)
		w.net.mu.Lock()
		m.host.cpu.steal(wait)
		w.net.mu.Unlock()
	}
	w.after(wait+timeSlice, func() { w.stealCPU(machines, longest, began) })
}

// awaitLeaderAmong returns the first of the machines that leads within d, or nil.
func (w *world) awaitLeaderAmong(machines []*machine, d time.Duration) *machine {
	for end := time.Now().Add(d); !due(end); w.advance() {
		for _, m := range machines {
			if m.leads() {
				return m
			}
		}
	}
	return nil
}

// checkPromptGrant requires that a new client of the leader gets a lock as on an idle cluster.
func (w *world) checkPromptGrant() {
	var addresses []string
	for _, m := range w.fleet {
		if m.leads() {
			addresses = append(addresses, withPort(m.host.ip))
		}
	}
	if len(addresses) == 0 {
		w.ledger.fail("nobody leads in place of a starved leader")
		return
	}
	c := w.dial(w.appHost, addresses...)
	defer c.Leave()
	err := w.call(sec+12*w.plan.rtt, func(ctx context.Context) error {
		return c.Do(ctx, "prompt", func(context.Context, *client.Lock) error { return nil })
	})
	if err != nil {
		w.ledger.fail("no prompt grant beside a starved member: %v", err)
	}
}

func (m *machine) leads() bool { return m.process != nil && m.process.leads.Load() }

// forbidStarvedMoves fails the plan if a leader takes itself for starved before check is called.
func (w *world) forbidStarvedMoves() (check func()) {
	before := w.trace.starvedMoves.Load()
	return func() {
		if w.trace.starvedMoves.Load() > before {
			w.ledger.fail("needless election: a leader takes its own clients' load for starvation")
		}
	}
}

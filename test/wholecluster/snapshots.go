package wholecluster

import (
	"context"
	"fmt"
	"time"

	"pgregory.net/rapid"
)

const (
	actRevertAll action = "restart all machines from snapshots"
	actSetClocks action = "restart all machines with wrong clocks"

	newestLast    variant = "of which the newest boots last" // actRevertAll
	newestElected variant = "of which the newest has seen more elections and boots last"
	newestFirst   variant = "of which the newest boots with the first quorum"
	electedFirst  variant = "of which the newest has seen more elections and boots with the first quorum"

	oneClock  variant = "on one machine" // actSetClocks
	allClocks variant = "on every machine"
)

// inAdvisedOrder has the variants in which the operator starts the copies as the manual advises.
var inAdvisedOrder = map[variant]variant{newestLast: newestFirst, newestElected: electedFirst}

// lastPlausibleYear is the last year in which a server believes its clock.
const lastPlausibleYear = 2099

// snapshotPlanOf returns the snapshot plan of a seed.
func snapshotPlanOf(seed int) plan { return example(drawSnapshotPlan, seed) }

// drawSnapshotPlan draws rollbacks of all machines, and wrong wall clocks between them.
func drawSnapshotPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	size := oneOf(t, 1, 3, 3, 5)
	p.steps = []step{{action: actGrow, count: size, flags: flags{join: joinAll}}}
	for range 2 {
		clocks := step{action: actSetClocks, variant: oneOf(t, oneClock, allClocks), machine: drawMachine(t)}
		clocks.years = oneOf(t, -60, -1, 150, 8000)
		if clocks.variant == oneClock && size > 1 {
			clocks.years = oneOf(t, -60, 1, 50, 50)
		}
		revert := step{action: actRevertAll, machine: drawMachine(t), grants: oneOf(t, 1, 20)}
		revert.faults = drawFaults(t, oneOf(t, 0, 0, 1))
		if size > 1 {
			revert.variant = oneOf(t, "", newestLast, newestElected)
		}
		p.steps = append(p.steps, clocks, revert)
	}
	// Clocks that are plausible and ahead on a quorum end the protection, so no rollback follows.
	p.steps = append(p.steps, step{action: actSetClocks, variant: allClocks, years: oneOf(t, 50, 99)})
	p.snapshotBytes = oneOf[uint64](t, 0, 0, 16<<10)
	for i, s := range p.steps {
		if advised, found := inAdvisedOrder[s.variant]; found {
			p.steps[i].variant = oneOf(t, s.variant, s.variant, advised)
		}
	}
	return p
}

// date is the machine's wall clock.
func (m *machine) date() time.Time {
	return time.Now().AddDate(int(m.yearsAhead.Load()), 0, 0).Add(-time.Duration(m.hoursBehind.Load()) * time.Hour)
}

// setClocks restarts the machines while clocks jump to and fro, and then corrects the clocks.
// Tokens may follow only a plausible time that a quorum of the clocks shows.
func (w *world) setClocks(s step) {
	w.settle()
	wrong := w.fleet
	if s.variant == oneClock {
		w.pause(time.Until(w.healed)) // without every voter, the leader cannot tell which clock is wrong
		wrong = []*machine{w.pick(s.machine)}
	}
	followed := 0
	if len(wrong) > len(w.fleet)/2 && time.Now().Year()+s.years <= lastPlausibleYear {
		followed = max(s.years, 0)
	}
	set := func(years int) {
		for _, m := range wrong {
			m.yearsAhead.Store(int64(years))
		}
	}
	defer set(0)
	for _, years := range []int{s.years, 0, s.years} {
		set(years)
		w.stop(sigkill, w.fleet...)()
		w.startAll(w.fleet)
		token := w.takeLeases(w.fleet, 1)
		if limit := uint64(time.Now().AddDate(followed, 0, 1).UnixMilli()) * 2048; token > limit {
			w.ledger.fail("tokens run ahead: token %d is above %d after a restart with wrong clocks", token, limit)
		}
	}
}

// revertAll copies the machines while they run, and later restarts them all from the copies. The
// grants in between are lost, but their tokens stay used. A copy that is newer than the others and
// comes too late has entries that the cluster has lost, so it must be fenced. If the first quorum
// needs it, the cluster keeps those entries, and no member may be fenced.
func (w *world) revertAll(s step) {
	w.calm()
	newest := w.pick(s.machine)
	copies := w.copyAll(s.variant, newest)
	w.takeLeases(w.fleet, 2)

	boot := w.stop(powerOff, w.fleet...)
	w.pause(6 * time.Second) // the applications' leases expire
	w.ledger.forgetHolds()
	for _, m := range w.fleet {
		m.dir = copies[m]
	}
	boot()

	older := w.others(newest)
	switch s.variant {
	case newestLast, newestElected:
		newest.dir.defect = rolledBack
		w.startAll(older)
		w.takeLeases(older, s.grants)
		w.start(newest, newest.flags)
		w.awaitRefusal(newest, 3*time.Second+20*w.plan.rtt)
		w.inject(s)
	case newestFirst, electedFirst:
		half := len(w.fleet) / 2
		quorum := append([]*machine{newest}, older[:half]...)
		w.startAll(quorum)
		w.takeLeases(quorum, s.grants)
		w.startAll(older[half:])
		w.inject(s)
		w.calm()
	default:
		w.startAll(w.fleet)
		w.inject(s)
		w.takeLeases(w.fleet, s.grants)
	}
}

// copyAll copies the directories of the running machines: all at once in the plain variant, and
// otherwise that of newest after further grants.
func (w *world) copyAll(v variant, newest *machine) map[*machine]*directory {
	early := w.fleet
	if v != "" {
		early = w.others(newest)
	}
	copies := map[*machine]*directory{}
	for _, m := range early {
		copies[m] = w.copyDir(m.dir, "")
	}
	if v == newestElected || v == electedFirst {
		w.forceElection()
		w.forceElection()
	}
	w.takeLeases(w.fleet, 5)
	if v == "" {
		return copies
	}
	if w.plan.snapshotBytes != 0 {
		// The newest copy compacts its log beyond the entries that the others will write. If they
		// overtook it, their snapshot would repair it instead.
		w.takeLeases(w.fleet, 100)
	}
	w.pause(time.Second + 4*w.plan.rtt)
	copies[newest] = w.copyDir(newest.dir, "")
	return copies
}

// awaitRefusal requires that a server gives up its directory in time.
func (w *world) awaitRefusal(m *machine, limit time.Duration) {
	deadline := time.Now().Add(limit)
	for m.dir.defect != "" && m.dir.refused.IsZero() {
		if due(deadline) {
			w.ledger.fail("not fenced: %s still runs on a directory that is %s after %v", m.name, m.dir.defect, limit)
		}
		w.advance()
	}
}

// forceElection cuts the leader off until the others have replaced it.
func (w *world) forceElection() {
	heals := w.begin(minority, w.leader)
	w.takeLeases(w.others(w.leader), 1)
	for _, heal := range heals {
		heal()
	}
	w.calm()
}

func (w *world) startAll(machines []*machine) {
	for _, m := range machines {
		w.start(m, m.flags)
	}
}

// takeLeases has some machines grant n new locks, which the ledger judges. It returns the highest
// token so far.
func (w *world) takeLeases(machines []*machine, n int) uint64 {
	k := w.newWorker("operator")
	for i := 0; n > 0; n-- {
		w.await(func() error {
			i++
			h := w.newHTTPCaller(machines[i%len(machines)])
			defer h.client.CloseIdleConnections()
			return w.call(2*time.Second+20*w.plan.rtt, func(ctx context.Context) error {
				if lock := fmt.Sprintf("lease-%08x", k.rng.Uint32()); !w.lease(ctx, k, h, lock) {
					return fmt.Errorf("%s is not granted", lock)
				}
				return nil
			})
		})
	}
	return w.ledger.request("", "").after.token
}

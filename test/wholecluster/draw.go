package wholecluster

import (
	"slices"
	"time"

	"pgregory.net/rapid"
)

const (
	ms  = time.Millisecond
	sec = time.Second
)

// maxMachines is five voters and a learner.
const maxMachines = 6

// planOf returns the plan of a seed.
func planOf(seed int) plan { return example(drawPlan, seed) }

// fleetPlanOf returns the fleet plan of a seed.
func fleetPlanOf(seed int) plan { return example(drawFleetPlan, seed) }

// httpPlanOf returns the HTTP plan of a seed.
func httpPlanOf(seed int) plan { return example(drawHTTPPlan, seed) }

// rotationPlanOf returns the rotation plan of a seed.
func rotationPlanOf(seed int) plan { return example(drawRotationPlan, seed) }

func example(draw func(*rapid.T) plan, seed int) plan {
	p := rapid.Custom(draw).Example(seed)
	p.seed = uint64(seed)
	return p
}

// oneOf draws uniformly; repeat a value to give it more weight. rapid.SampledFrom prefers the first
// values, which helps shrinking but would make most plans alike.
func oneOf[T any](t *rapid.T, values ...T) T {
	n := 0
	for range 12 {
		if n *= 2; rapid.Bool().Draw(t, "bit") {
			n++
		}
	}
	return values[n%len(values)]
}

func drawPlan(t *rapid.T) plan {
	p := plan{
		rtt:           oneOf(t, ms/5, ms/5, 2*ms, 20*ms, 20*ms, 80*ms, 150*ms, 300*ms),
		names:         oneOf(t, false, true),
		uptime:        oneOf(t, sec, 10*time.Minute, 100*time.Hour),
		snapshotBytes: oneOf[uint64](t, 0, 0, 8<<10),
	}
	first := step{action: oneOf(t, actGrow, actGrow, actBootstrap), count: oneOf(t, 1, 2, 3, 3, 3, 3, 3, 3, 4, 5)}
	if first.action == actGrow {
		first.variant, first.flags = oneOf(t, "", afterWork), drawFlags(t, joinOne, joinAll, joinService)
	} else {
		first.variant, first.flags = oneOf(t, "", twoAtOnce), drawFlags(t, joinAll, joinService, joinService)
		first.machine, first.count = oneOf(t, 0, 1, 2), max(first.count, 3)
	}
	first.faults = drawFaults(t, oneOf(t, 0, 0, 1))
	p.steps = []step{first}
	size := first.count
	for range oneOf(t, 2, 3, 4) {
		s := drawStep(t, size, first.action == actGrow)
		switch s.action {
		case actAdd:
			size++
		case actRemove:
			if s.variant != keepRunning {
				size -= s.count
			}
		}
		p.steps = append(p.steps, s)
	}
	if size >= 3 && oneOf(t, false, true, true) {
		v := oneOf(t, deadInName, deadInList, withoutDNS, throughFollower, balancedFrozen, balancedCutOff)
		p.steps = append(p.steps, step{action: actReroute, variant: v, machine: leader})
	}
	return p
}

// drawFleetPlan draws hundreds of clients that only renew, and a pause and a kill of their leader.
// Nothing else breaks, so that each connection has a known cause.
func drawFleetPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	pause := step{action: actPauseLeader, machine: leader, stop: sigstop, down: 400 * ms}
	kill := step{action: actKillLeader, machine: leader, stop: oneOf(t, sigkill, sigkill, powerOff), down: oneOf(t, sec, holderTTL)}
	p.steps = append([]step{
		{action: actGrow, count: oneOf(t, 3, 3, 5), flags: flags{join: joinAll}},
		{action: actStartHolders, variant: oneOf(t, "", "", byServiceName, byOneAddress), holders: 200},
	}, oneOf(t, []step{pause, kill}, []step{kill, pause})...)
	p.steps[1].guarded = oneOf(t, false, true)
	return p
}

// overloadPlanOf returns the overload plan of a seed.
func overloadPlanOf(seed int) plan { return example(drawOverloadPlan, seed) }

// drawOverloadPlan draws a fleet whose renewals take up to 30% of the servers' capacity, and one
// crowd or failure.
func drawOverloadPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	event := step{
		action: actOverload, variant: oneOf(t, leaderDies, leaderFreezes, crowdArrives, sessionsGrow, renewalsExceed), machine: leader,
		load: oneOf(t, 10, 20, 30, 30), handshakes: oneOf(t, false, true),
	}
	holders := 200
	switch event.variant {
	case leaderFreezes:
		holders = oneOf(t, 200, 700) // enough for a crowded hello
	case leaderDies:
		event.stop, event.down = oneOf(t, sigkill, powerOff), oneOf(t, sec, holderTTL)
	case crowdArrives:
		event.holders = oneOf(t, 100, 400, 1500)
	}
	p.steps = []step{
		{action: actGrow, count: oneOf(t, 3, 3, 5), flags: flags{join: joinAll}},
		{action: actStartHolders, variant: oneOf(t, "", "", byServiceName, byOneAddress), holders: holders},
		event,
	}
	return p
}

// drawHTTPPlan draws HTTP callers whose requests are lost, repeated and delayed, while leaders
// change and faults strike. No directory is touched, so no exception limits what is judged.
func drawHTTPPlan(t *rapid.T) plan {
	p := plan{
		rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute,
		snapshotBytes: oneOf[uint64](t, 0, 8<<10),
	}
	size := oneOf(t, 1, 3, 3, 3)
	p.steps = []step{
		{action: actGrow, count: size, flags: flags{join: joinAll}},
		{action: actStartCallers, count: oneOf(t, 3, 4, 6), mishaps: oneOf(t, 10, 25, 40)},
	}
	for range 3 {
		p.steps = append(p.steps, step{
			action: actDisturbCallers, machine: leader, stop: oneOf(t, "", sigterm, sigkill, powerOff), down: oneOf(t, sec, 4*sec),
			faults: drawFaults(t, oneOf(t, 0, 0, 1, 2)),
		})
	}
	p.steps = append(p.steps, step{action: actCheckFile})
	return p
}

// drawRotationPlan draws a rotation of the peer secret while faults strike.
func drawRotationPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	p.steps = []step{{action: actGrow, count: oneOf(t, 3, 3, 4, 5), flags: flags{join: joinAll}}}
	for range secretFiles[1:] {
		p.steps = append(p.steps, step{
			action: actRotateSecret, machine: drawMachine(t), flags: drawFlags(t, joinNone, joinAll, joinService),
			stop: oneOf(t, sigterm, sigterm, sigkill, powerOff), down: oneOf(t, 0, 0, sec), faults: drawFaults(t, oneOf(t, 0, 1, 2)),
		})
	}
	return p
}

// drawStep draws an action that makes sense for a cluster of the given size. Nobody wipes the only
// voter and expects the cluster to survive.
func drawStep(t *rapid.T, size int, haveImage bool) step {
	actions := []action{actRestart, actMove}
	if size < maxMachines {
		actions = append(actions, actAdd, actAdd, actAdd)
	}
	if size > 1 {
		actions = append(actions, actRemove)
	}
	if size < 3 {
		actions = append(actions, actMisjoin, actMisjoin)
	}
	if size >= 3 {
		actions = append(actions, actRestart, actMove, actRemove, actWipe, actWipe, actWipe, actWipe, actReplace, actReplace,
			actRollBack, actRollBack, actRollBack, actCorrupt, actClone, actClone, actMisjoin, actRestore)
	}
	s := step{
		action: oneOf(t, actions...), machine: drawMachine(t),
		flags:  drawFlags(t, joinOne, joinAll, joinService),
		faults: drawFaults(t, oneOf(t, 0, 0, 1, 1, 2)),
	}
	if !slices.Contains([]action{actAdd, actRemove, actClone}, s.action) {
		s.stop, s.down = oneOf(t, sigterm, sigkill, powerOff), oneOf(t, 0, 0, sec, 4*sec)
	}
	switch s.action {
	case actRestart:
		s.flags = drawFlags(t, joinNone, joinOne, joinAll, joinService)
	case actAdd:
		variants := []variant{"", firstStart, firstStart, usedAlone, usedAlone, fromBackup}
		if haveImage {
			variants = append(variants, fromImage, fromImage, fromImage)
		}
		if size >= 3 {
			variants = append(variants, recycledIP, recycledIP)
		}
		s.variant = oneOf(t, variants...)
		s.flags.rejoin = oneOf(t, false, true)
	case actRemove:
		s.variant, s.count = oneOf(t, "", "", keepRunning), min(oneOf(t, 1, 2, 2), size-1)
	case actWipe:
		s.variant = oneOf(t, "", "", "", vanished, vanished, vanished, coldStart, coldStart, coldStart, bootstrapToo, bootstrapToo, shortDNS, shortDNSCounted)
		switch s.variant {
		case "":
			s.flags = drawFlags(t, joinNone, joinNone, joinNone, joinAll)
		case vanished: // it returns when the members' retransmissions have become rare
			s.stop, s.down, s.flags = powerOff, 19*sec, flags{}
		case coldStart:
			s.flags = drawFlags(t, joinNone, joinNone, joinNone, joinAll)
		case shortDNS, shortDNSCounted:
			s.flags = drawFlags(t, joinService)
		}
	case actReplace:
		s.count, s.down = oneOf(t, 2, 3), 0
		if oneOf(t, false, true) { // a slow disk prolongs the time between catching up and voting
			s.faults = append(s.faults, fault{kind: slowDisk, machine: s.machine + 1, lasts: 8 * sec})
		}
	case actRollBack:
		s.variant = oneOf(t, "", "", "", "", "", memberAway, memberAway, memberAway, memberAway, memberAway, sameStart, witnessDies)
	case actMove:
		if size > 1 {
			s.variant = oneOf(t, "", swapTwo, swapTwo)
		}
		if oneOf(t, false, true, true) {
			s.faults = append(s.faults, fault{kind: staleDNS, lasts: s.down + 3*sec})
		}
	case actMisjoin:
		s.flags = drawFlags(t, joinForeign)
	case actRestore:
		s.variant = oneOf(t, "", oldMemberReturns, oldMemberReturns, besideHolders, besideHolders, recoverBesideHolders)
	}
	return s
}

func drawMachine(t *rapid.T) int { return oneOf(t, leader, leader, 0, 0, 1, 2, 3, 4) }

func drawFlags(t *rapid.T, joins ...joinKind) flags {
	f := flags{join: oneOf(t, joins...)}
	f.rejoin = f.join != joinNone && oneOf(t, false, false, true)
	return f
}

func drawFaults(t *rapid.T, n int) (faults []fault) {
	for range n {
		faults = append(faults, fault{
			kind: oneOf(t, faultKinds...), machine: drawMachine(t),
			after: oneOf(t, 0, 0, 50*ms, 300*ms, sec, 2*sec),
			lasts: oneOf(t, 300*ms, sec, 3*sec, 3*sec, 7*sec, 15*sec),
		})
	}
	return faults
}

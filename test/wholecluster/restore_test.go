package wholecluster

import "testing"

// Few drawn plans have these steps.
func TestLostLeases(t *testing.T) {
	steps := []step{
		{action: actRestore, variant: besideHolders, stop: powerOff, flags: flags{join: joinAll}},
		{action: actRestore, variant: recoverBesideHolders, stop: sigkill, machine: 1, flags: flags{join: joinService}},
		{action: actWipe, stop: powerOff, faults: []fault{{kind: minority, lasts: 15 * sec}}},
	}
	runPlans(t, func(i int) plan {
		grow := step{action: actGrow, count: 3, flags: flags{join: joinAll}}
		return plan{seed: uint64(i), rtt: 20 * ms, uptime: 600 * sec, steps: []step{grow, steps[i-1]}}
	}, "go test ./test/wholecluster -run "+t.Name(), len(steps), len(steps))
}

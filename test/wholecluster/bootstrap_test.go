package wholecluster

import (
	"testing"
	"time"
)

// Two members swap addresses. Stale DNS then leads the only name in a wiped member's --join to itself.
func TestBootstrapWhileJoinLeadsToItself(t *testing.T) {
	p := plan{
		seed: 952700279, rtt: 2 * ms, names: true, uptime: 600 * sec,
		steps: []step{
			{action: actBootstrap, count: 3, flags: flags{join: joinService}},
			{
				action: actMove, variant: swapTwo, stop: powerOff, down: sec, flags: flags{join: joinService},
				faults: []fault{{kind: staleDNS, lasts: 10 * sec}},
			},
			{action: actWipe, variant: bootstrapToo, machine: 1, stop: sigkill, flags: flags{join: joinOne}},
		},
	}
	runPlans(t, func(int) plan { return p }, "go test ./test/wholecluster -run "+t.Name(), 1, 1)
}

// The second cluster names nobody in --join, so only the members' claim to its address can stop it.
func TestSecondClusterAtAMembersAddress(t *testing.T) {
	p := plan{
		seed: 1, rtt: 2 * ms, uptime: 600 * sec,
		steps: []step{
			{action: actGrow, count: 3, flags: flags{join: joinAll}},
			{action: actWipe, variant: bootstrapUnjoined, stop: sigkill, flags: flags{join: joinNone}},
		},
	}
	runPlans(t, func(int) plan { return p }, "go test ./test/wholecluster -run "+t.Name(), 1, 1)
}

// The spare finds the first member empty, because the other members have not dialed that one yet.
func TestBootstrapThroughASpare(t *testing.T) {
	planOf := func(seed int) plan {
		return plan{
			seed: uint64(seed), rtt: []time.Duration{2 * ms, 30 * ms, 150 * ms}[seed%3], uptime: 600 * sec,
			steps: []step{
				{action: actGrow, count: 3, flags: flags{join: joinAll}},
				{action: actWipe, variant: bootstrapSpare, stop: powerOff, down: 19*sec + time.Duration(seed%10)*300*ms},
			},
		}
	}
	runPlans(t, planOf, "go test ./test/wholecluster -run "+t.Name(), 4, 30)
}

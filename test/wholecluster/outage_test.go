package wholecluster

import (
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

func TestDrawnOutages(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, outagePlanOf, "make wholecluster FAMILY=Outages", 2, 20)
}

// The leader takes two voters for dead, but they belong to the quorum that outlives its site.
func TestLeadersSiteFailsAfterCutLink(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, func(seed int) plan {
		return plan{seed: uint64(seed), rtt: 150 * ms, uptime: 10 * time.Minute, steps: []step{
			{action: actGrow, count: 5, flags: flags{join: joinAll}},
			{
				action: actOutage, variant: afterCutLink, machine: leader, count: 2, sites: []int{2, 2, 1},
				down: 135 * sec, stop: powerOff,
			},
		}}
	}, "go test ./test/wholecluster -run TestLeadersSiteFailsAfterCutLink", 1, 3)
}

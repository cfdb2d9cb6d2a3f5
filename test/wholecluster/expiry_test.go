package wholecluster

import (
	"os"
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

func TestDrawnExpiry(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, expiryPlanOf, "make wholecluster FAMILY=Expiry", 3, 20)
}

// With tokens of five minutes, clients wait for an hour and hold their locks for two.
func TestHoursAfterExpiry(t *testing.T) {
	if *seedsFlag == "" && os.Getenv(childSeed) == "" {
		t.Skip("needs -seeds 1, and more than a minute of CPU time")
	}
	wait := step{action: actUpsetTokens, variant: timePasses, down: 30 * time.Minute}
	failover := step{action: actStopServers, variant: onlyLeader, stop: powerOff, down: 2 * sec}
	restart := step{action: actStopServers, variant: allServers, stop: sigkill}
	p := expiryPlan(20*ms, 5*time.Minute, wait, failover, wait, step{action: actUpsetTokens, variant: issuerFails}, restart)
	p.steps = append(p.steps, wait, failover, wait)
	runPlans(t, func(int) plan { return p }, "go test ./test/wholecluster -seeds 1 -run "+t.Name(), 1, 1)
}

// These tokens outlast the plan, so only the changes can keep them from new work.
func TestOutdatedTokens(t *testing.T) {
	p := expiryPlan(20*ms, 10*time.Minute,
		step{action: actChangePlatform, variant: audienceReplaced, down: 35 * sec},
		step{action: actChangePlatform, variant: addressReplaced})
	runPlans(t, func(int) plan { return p }, "go test ./test/wholecluster -run "+t.Name(), 1, 1)
}

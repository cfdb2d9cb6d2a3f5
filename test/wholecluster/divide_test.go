package wholecluster

import (
	"testing"

	"dlm/test/kit/testsize"
)

func TestDrawnPartitions(t *testing.T) {
	runPlans(t, partitionPlanOf, "make wholecluster FAMILY=Partitions", 4, 40)
}

func runStory(t *testing.T, p plan) {
	runPlans(t, func(int) plan { return p }, "go test ./test/wholecluster -run "+t.Name(), 1, 1)
}

func TestDivideOverLongDistances(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 64, stopping: 300 * ms, failing: true}
	runStory(t, dividing(150*ms, 7, failoverTTL, shape, oneJoins, workersRoll, serversRoll, joinsUnwatched, oneCrashes))
}

func TestDivideWithSlowWork(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 17, stopping: sec, straggling: failoverTTL}
	runStory(t, dividing(2*ms, 2, failoverTTL, shape, oneJoins, workersRoll, workerCutOff, revokedSession))
}

// A lone worker gets its own partitions back while its old work on them still runs.
func TestDivideAlone(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 6, straggling: 4 * failoverTTL}
	runStory(t, dividing(2*ms, 1, failoverTTL, shape, workerCutOff, revokedMembers, revokedHolds))
}

func TestDivideWithSpareWorkers(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 3}
	runStory(t, dividing(20*ms, 6, failoverTTL, shape, workersRoll, oneCrashes, revokedMembers, serversRoll))
}

func TestDivideWithSickWorkers(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 12, stopping: 300 * ms, failing: true}
	runStory(t, dividing(20*ms, 3, failoverTTL, shape, sicknesses...))
}

// The only member hangs, and makes room for a worker that stands by.
func TestDivideOnePartitionThatHangs(t *testing.T) {
	runStory(t, dividing(2*ms, 2, failoverTTL, divisionShape{fleets: 1, partitions: 1}, oneHangsFenced, oneBreaks))
}

func TestDivideChangingPool(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 5, stopping: 300 * ms, straggling: 6 * sec, pool: true}
	runStory(t, dividing(20*ms, 3, failoverTTL, shape, slotAdded, slotToggled, workersRoll, slotToggled, oneHangs))
}

func TestDivideBesideOldWorkers(t *testing.T) {
	shape := divisionShape{fleets: 1, partitions: 12, stopping: 300 * ms, mixed: true}
	runStory(t, dividing(20*ms, 3, failoverTTL, shape, workersRoll, oneBreaks, oneCrashes))
}

func TestDivideAmongHundreds(t *testing.T) {
	testsize.Slow(t)
	shape := divisionShape{fleets: 1, partitions: 1000}
	runStory(t, dividing(2*ms, 200, 30*sec, shape, oneJoins, oldestLeaves, workersRoll, oneCrashes, serversRoll))
}

// The server keeps only 1,024 watches of a connection.
func TestDivideBeyondTheWatches(t *testing.T) {
	testsize.Slow(t)
	runStory(t, dividing(2*ms, 1, failoverTTL, divisionShape{fleets: 1100, partitions: 2}, oneJoins, oldestLeaves))
}

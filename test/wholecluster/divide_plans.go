package wholecluster

import (
	"slices"
	"time"

	"pgregory.net/rapid"
)

const (
	actStartDividing action = "start workers that divide partitions"
	actChangeWorkers action = "change those workers"
	actUpsetWorkers  action = "upset those workers"
	actSickenWorkers action = "sicken those workers"

	oneJoins        variant = "as one joins" // actChangeWorkers
	oneLeaves       variant = "as one leaves"
	oldestLeaves    variant = "as the oldest leaves"
	oneCrashes      variant = "as one crashes"
	joinsUnwatched  variant = "as one joins while all watches hang"
	workersRoll     variant = "by a rolling restart"
	serversRoll     variant = "not at all, while the servers restart in turn"
	leaderFailsOver variant = "not at all, while the leader fails"
	slotAdded       variant = "as their pool gets a slot"
	slotToggled     variant = "as a slot of their pool is disabled or enabled"

	workerCutOff     variant = "by cutting one off" // actUpsetWorkers
	allServersStop   variant = "by an outage"
	revokedMembers   variant = "by revoking all memberships"
	revokedHolds     variant = "by revoking all partitions"
	revokedSession   variant = "by revoking a session"
	revokedPartition variant = "by revoking one partition"
	turmoil          variant = "by joins, leaves, crashes and cuts at once"

	crashLoop      variant = "by a further one in a crash loop" // actSickenWorkers
	oneBreaks      variant = "as all work of one fails"
	allBreak       variant = "as everybody's work fails"
	oneHangs       variant = "as work hangs, and is revoked"
	oneHangsFenced variant = "as work hangs, and is revoked at once"
)

// divisionShape describes the fleets of a partition plan.
type divisionShape struct {
	fleets     int // every worker takes part in each, with one client
	partitions int
	stopping   time.Duration // how long work needs to stop
	straggling time.Duration // how much longer that takes for every fifth partition
	failing    bool          // the work on the first partition fails again and again
	pool       bool          // the partitions are named slots
	mixed      bool          // every second worker follows the convention of 0.12
}

// partitionPlanOf returns the partition plan of a seed.
func partitionPlanOf(seed int) plan { return example(drawPartitionPlan, seed) }

// drawPartitionPlan alternates between changes whose time and moves are judged, and faults after which
// the fleet only has to find its balance again. Its TTLs cover a failover.
func drawPartitionPlan(t *rapid.T) plan {
	ttl := oneOf(t, failoverTTL, failoverTTL, 30*sec)
	shape := divisionShape{
		fleets: oneOf(t, 1, 1, 1, 2), partitions: oneOf(t, 1, 3, 7, 12, 12, 64, 64, 150),
		stopping: oneOf(t, 0, 0, 300*ms, 3*sec), straggling: oneOf(t, 0, 0, 5*sec, 2*ttl), failing: oneOf(t, false, true),
	}
	kind := oneOf(t, "n", "n", "pool", "mixed")
	shape.pool, shape.mixed = kind == "pool", kind == "mixed"
	p := dividing(oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms, 150*ms), oneOf(t, 1, 2, 3, 5, 8), ttl, shape)
	for range 3 {
		change := step{action: actChangeWorkers, stop: oneOf(t, sigterm, sigkill, powerOff), variant: oneOf(t,
			oneJoins, oneJoins, oneLeaves, oldestLeaves, oneCrashes, joinsUnwatched, workersRoll, serversRoll, leaderFailsOver)}
		upset := step{action: actUpsetWorkers, variant: oneOf(t,
			workerCutOff, workerCutOff, allServersStop, revokedMembers, revokedHolds, revokedSession, revokedPartition, turmoil, turmoil)}
		upset.stop, upset.down = oneOf(t, sigkill, powerOff), oneOf(t, ttl/3, ttl*5/8, ttl*7/8, ttl*3/2)
		if upset.variant == turmoil {
			upset.faults = drawFaults(t, 3)
		}
		sickness := step{action: actSickenWorkers, variant: oneOf(t, sicknesses...)}
		sickness.stop, sickness.down = oneOf(t, sigkill, powerOff), oneOf(t, 100*ms, sec, 5*sec)
		p.steps = append(p.steps, change, oneOf(t, upset, upset, sickness, sickness))
		if shape.pool {
			p.steps = append(p.steps, step{action: actChangeWorkers, variant: oneOf(t, slotAdded, slotToggled, slotToggled)})
		}
	}
	return p
}

// dividing is a plan with three servers, so many workers, and the given changes.
func dividing(rtt time.Duration, workers int, ttl time.Duration, shape divisionShape, changes ...variant) plan {
	p := plan{seed: 1, rtt: rtt, uptime: 10 * time.Minute, steps: []step{
		{action: actGrow, count: 3, flags: flags{join: joinAll}},
		{action: actStartDividing, count: workers, ttl: ttl, division: shape},
	}}
	for _, v := range changes {
		s := step{action: actChangeWorkers, variant: v, stop: sigkill, down: ttl * 3 / 2}
		if slices.Contains(upsets, v) {
			s.action = actUpsetWorkers
		}
		if slices.Contains(sicknesses, v) {
			s.action, s.down = actSickenWorkers, sec
		}
		p.steps = append(p.steps, s)
	}
	return p
}

var upsets = []variant{workerCutOff, allServersStop, revokedMembers, revokedHolds, revokedSession, revokedPartition, turmoil}

var sicknesses = []variant{crashLoop, oneBreaks, allBreak, oneHangs, oneHangsFenced}

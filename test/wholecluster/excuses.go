package wholecluster

// excuse is the name of a count of things that were not judged.
type excuse string

const (
	plansUnjudged      excuse = "plans unjudged"
	grantsExcused      excuse = "grants excused"
	stopsExcused       excuse = "jobs: stops excused"
	lostUpdatesExcused excuse = "jobs: lost updates excused"
	lossesExcused      excuse = "history: losses excused"
)

// allowance bounds one excuse in a batch of plans. Without a bound, an excuse that has grown too
// wide would switch a checker off unnoticed.
type allowance struct {
	// perPlan is twice the measured mean, or more where that is small.
	perPlan float64
	// forBadLuck is added if the user has chosen the seeds, because few plans have most of the excuses.
	forBadLuck int
}

// allowances has those of each test. What is not listed must never be excused.
var allowances = map[string]map[excuse]allowance{
	"TestDrawnPlans": {
		plansUnjudged: {perPlan: 0.125, forBadLuck: 6},
		grantsExcused: {perPlan: 5, forBadLuck: 200},
	},
	"TestRarePlans": {
		grantsExcused: {perPlan: 5, forBadLuck: 20},
	},
	"TestLostLeases": {
		grantsExcused: {perPlan: 3},
	},
	"TestSecondClusterAtAMembersAddress": {
		grantsExcused: {perPlan: 8},
	},
	"TestDrawnSnapshots": {
		grantsExcused: {perPlan: 4, forBadLuck: 20},
	},
	"TestDrawnJobs": {
		grantsExcused:      {perPlan: 2, forBadLuck: 20},
		stopsExcused:       {perPlan: 7, forBadLuck: 30},
		lostUpdatesExcused: {perPlan: 1, forBadLuck: 10},
	},
	"TestDrawnHistory": {
		lossesExcused: {perPlan: 1, forBadLuck: 10},
	},
}

// batch is the plans that one test has run.
type batch struct {
	test        string
	plans       int
	chosenSeeds bool
	counts      map[string]int // summed over the plans
}

// checkExcuses requires that a batch stays within its test's allowances.
func (b batch) checkExcuses(l *ledger) {
	for _, e := range []excuse{plansUnjudged, grantsExcused, stopsExcused, lostUpdatesExcused, lossesExcused} {
		a := allowances[b.test][e]
		most := int(a.perPlan * float64(b.plans))
		if b.chosenSeeds {
			most += a.forBadLuck
		}
		if n := b.counts[string(e)]; n > most {
			l.fail("too many excuses: %s: %d in %d plans, but excuses.go allows %d", e, n, b.plans, most)
		}
	}
}

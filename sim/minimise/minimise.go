package minimise

import (
	"encoding/json"
	"errors"
	"slices"

	"dlm/netsim"
	"dlm/sim"
	"dlm/sim/plan"
	"dlm/sim/run"
	"dlm/sim/spec"
)

// DefaultRuns is the budget if Options.Runs is 0. Most failures need a few hundred runs, and those
// that involve many faults need thousands.
const DefaultRuns = 5000

// Options configure Minimise.
type Options struct {
	// Runs is the budget of runs. 0 = DefaultRuns.
	Runs int
	// Run runs a plan and returns its failure, or nil. The default uses run.Run.
	Run func(plan.Plan) *sim.Failure
	// Struck runs a plan and lists the messages that network faults hit. The default uses run.Run.
	Struck func(plan.Plan) []netsim.Hit
	// Proceed is called after each run, with the number of runs and the smallest plan so far. If it
	// returns false, the search stops. nil = always proceed.
	Proceed func(runs int, smallest plan.Plan) bool
}

// Outcome is a minimised plan.
type Outcome struct {
	Plan plan.Plan
	// Failure is the failure that Plan produces.
	Failure *sim.Failure
	// Runs is the number of runs used.
	Runs int
	// Finished is true if nothing more can be removed, and false if the search was cut short.
	Finished bool
	// Others are candidates that failed differently: the first for each guarantee, with violations of
	// invariants counted separately.
	Others []Other
}

// Other is a candidate plan whose failure differs from the one being minimised.
type Other struct {
	Plan    plan.Plan
	Failure *sim.Failure
}

// ErrPasses means that the plan does not fail, so there is nothing to minimise.
var ErrPasses = errors.New("minimise: the plan breaks nothing")

// Minimise shrinks a failing plan while preserving its failure.
func Minimise(p plan.Plan, o Options) (Outcome, error) {
	m := &minimiser{left: o.Runs, run: o.Run, listHits: o.Struck, proceed: o.Proceed, results: map[string]*sim.Failure{}}
	if m.left == 0 {
		m.left = DefaultRuns
	}
	if m.run == nil {
		m.run = func(p plan.Plan) *sim.Failure { return run.Run(p, nil).Failure }
	}
	if m.listHits == nil {
		m.listHits = func(p plan.Plan) []netsim.Hit { return run.Run(p, nil).Struck }
	}
	m.plan = clone(p)
	m.failure = m.runCached(m.plan)
	if m.failure == nil {
		return Outcome{Plan: p, Runs: m.runs}, ErrPasses
	}
	finished := false
	for m.left > 0 && !finished {
		before := key(m.plan)
		m.round()
		if key(m.plan) == before {
			// This comes last, because removing anything else renumbers the messages.
			m.reduceHits()
		}
		finished = m.left > 0 && key(m.plan) == before
	}
	return Outcome{Plan: m.plan, Failure: m.failure, Runs: m.runs, Finished: finished, Others: m.others}, nil
}

type minimiser struct {
	plan     plan.Plan // the smallest so far
	failure  *sim.Failure
	run      func(plan.Plan) *sim.Failure
	listHits func(plan.Plan) []netsim.Hit
	proceed  func(int, plan.Plan) bool
	runs     int
	left     int
	results  map[string]*sim.Failure // results of earlier runs, by key
	others   []Other
}

func (m *minimiser) round() {
	m.dropLate()
	m.dropKinds()
	m.reduceLists()
	m.simplifyConfig()
	m.reduceLists()
	m.simplifyElements()
}

// runCached returns a plan's failure. It runs each distinct plan only once.
func (m *minimiser) runCached(p plan.Plan) *sim.Failure {
	k := key(p)
	if f, ok := m.results[k]; ok {
		return f
	}
	f := m.run(clone(p))
	m.results[k] = f
	m.countRun()
	return f
}

// countRun charges a run to the budget, and empties the budget if the caller wants to stop.
func (m *minimiser) countRun() {
	m.runs++
	m.left--
	if m.proceed != nil && !m.proceed(m.runs, m.plan) {
		m.left = 0
	}
}

// try keeps a change if the changed plan is valid and violates the same guarantee.
func (m *minimiser) try(change func(p *plan.Plan)) bool {
	if m.left <= 0 {
		return false
	}
	p := clone(m.plan)
	change(&p)
	if p.Check() != nil {
		return false
	}
	f := m.runCached(p)
	if f == nil {
		return false
	}
	if !run.Same(f, m.failure) {
		m.recordOther(p, f)
		return false
	}
	m.plan, m.failure = p, f
	return true
}

// recordOther records a candidate with a different failure, unless that failure is already known.
func (m *minimiser) recordOther(p plan.Plan, f *sim.Failure) {
	known := func(o Other) bool { return run.Same(o.Failure, f) && o.Failure.Invariant == f.Invariant }
	if !slices.ContainsFunc(m.others, known) {
		m.others = append(m.others, Other{Plan: p, Failure: f})
	}
}

// dropLate removes the faults that come after the failure.
func (m *minimiser) dropLate() {
	at := m.failure.At
	m.try(func(p *plan.Plan) {
		p.Faults = slices.DeleteFunc(p.Faults, func(f spec.Fault) bool { return f.At > at })
	})
	if at < m.plan.Config.Faulty {
		m.try(func(p *plan.Plan) { p.Config.Faulty = at + 1 })
	}
}

// dropKinds tries to remove whole kinds of faults, before ddmin splits the lists at arbitrary points.
func (m *minimiser) dropKinds() {
	if len(m.plan.Faults) > 0 {
		m.try(func(p *plan.Plan) { p.Faults = nil })
	}
	if !noRates(m.plan.Config.Net) {
		m.try(func(p *plan.Plan) { setHits(p, nil) })
	}
	tried := map[spec.FaultKind]bool{}
	for _, f := range slices.Clone(m.plan.Faults) {
		if !tried[f.Kind] {
			tried[f.Kind] = true
			m.try(func(p *plan.Plan) {
				p.Faults = slices.DeleteFunc(p.Faults, func(o spec.Fault) bool { return o.Kind == f.Kind })
			})
		}
	}
	for i := range rates(&m.plan.Config.Net) {
		if *rates(&m.plan.Config.Net)[i] > 0 {
			m.try(func(p *plan.Plan) { *rates(&p.Config.Net)[i] = 0 })
		}
	}
}

// opAt identifies one operation of one actor.
type opAt struct{ actor, op int }

func (m *minimiser) reduceLists() {
	m.reduce(len(m.plan.Faults), func(p *plan.Plan, keep []int) { p.Faults = pick(p.Faults, keep) })
	m.reduce(len(m.plan.Actors), func(p *plan.Plan, keep []int) { p.Actors = pick(p.Actors, keep) })
	var ops []opAt
	for i, a := range m.plan.Actors {
		for j := range a.Ops {
			ops = append(ops, opAt{i, j})
		}
	}
	m.reduce(len(ops), func(p *plan.Plan, keep []int) {
		kept := make([][]spec.Op, len(p.Actors))
		for _, at := range pick(ops, keep) {
			kept[at.actor] = append(kept[at.actor], p.Actors[at.actor].Ops[at.op])
		}
		for i := range p.Actors {
			p.Actors[i].Ops = kept[i]
		}
	})
	m.reduce(len(m.plan.Actors), func(p *plan.Plan, keep []int) { p.Actors = pick(p.Actors, keep) })
	m.dropUnusedClients()
}

// reduce runs ddmin on a list of n elements: it removes as many as it can, in ever smaller chunks.
// apply receives a plan with the whole list, and must keep only the given indexes.
func (m *minimiser) reduce(n int, apply func(p *plan.Plan, keep []int)) {
	whole := m.plan
	kept := make([]int, n)
	for i := range kept {
		kept[i] = i
	}
	for chunk := n; chunk >= 1 && m.left > 0; {
		removed := false
		for from := 0; from < len(kept); {
			rest := slices.Delete(slices.Clone(kept), from, min(from+chunk, len(kept)))
			if m.try(func(p *plan.Plan) { *p = clone(whole); apply(p, rest) }) {
				kept, removed = rest, true
				continue // the next chunk has moved to this index
			}
			from += chunk
		}
		if !removed {
			chunk /= 2
		}
		chunk = min(chunk, len(kept))
	}
}

func pick[T any](list []T, keep []int) []T {
	var out []T
	for _, i := range keep {
		out = append(out, list[i])
	}
	return out
}

// dropUnusedClients removes the clients that no actor or fault refers to, and renumbers the rest.
func (m *minimiser) dropUnusedClients() {
	used := map[int]bool{}
	for _, a := range m.plan.Actors {
		used[a.Client] = true
	}
	for _, f := range m.plan.Faults {
		used[f.Client] = true
	}
	for _, h := range m.plan.Config.Net.Only {
		used[h.Client] = true
	}
	number := map[int]int{-1: -1}
	for old := range m.plan.Config.Clients {
		if used[old] {
			number[old] = len(number) - 1
		}
	}
	clients := max(len(number)-1, 1)
	if clients == m.plan.Config.Clients {
		return
	}
	m.try(func(p *plan.Plan) {
		p.Config.Clients = clients
		for i := range p.Actors {
			p.Actors[i].Client = number[p.Actors[i].Client]
		}
		for i := range p.Faults {
			p.Faults[i].Client = number[p.Faults[i].Client]
		}
		for i := range p.Config.Net.Only {
			p.Config.Net.Only[i].Client = number[p.Config.Net.Only[i].Client]
		}
	})
}

// clone copies a plan with its lists.
func clone(p plan.Plan) plan.Plan {
	p.Faults = slices.Clone(p.Faults)
	p.Config.Net.Only = slices.Clone(p.Config.Net.Only)
	p.Actors = slices.Clone(p.Actors)
	for i := range p.Actors {
		p.Actors[i].Ops = slices.Clone(p.Actors[i].Ops)
	}
	return p
}

// key serializes a plan. Equal plans have equal keys.
func key(p plan.Plan) string {
	b, err := json.Marshal(p)
	if err != nil {
		panic(err) // a plan contains only numbers and text
	}
	return string(b)
}

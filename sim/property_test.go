package sim_test

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"dlm/netsim"
	"dlm/sim"
	"dlm/sim/explain"
	"dlm/sim/internal/fault"
	"dlm/sim/plan"
	"dlm/sim/run"
	"dlm/sim/spec"
	_ "dlm/test/kit/seeded"
)

// drawn implements sim.Chooser with rapid. It has the same distribution as the seeds, but rapid can
// shrink each choice separately. A draw of 0 selects the simplest choice, and any other draw seeds a
// generator. Using rapid's numbers directly would favor small values, and inject nearly every fault
// at once.
type drawn struct{ t *rapid.T }

var number = rapid.Uint64()

// rng is nil for the simplest choice.
func (d drawn) rng() *netsim.RNG {
	if v := number.Draw(d.t, "choice"); v != 0 {
		return netsim.NewRNG(v)
	}
	return nil
}

func (d drawn) Uint64() uint64 {
	if r := d.rng(); r != nil {
		return r.Uint64()
	}
	return 0
}

func (d drawn) IntN(n int) int {
	if r := d.rng(); r != nil {
		return r.IntN(n)
	}
	return 0
}

func (d drawn) Chance(ppm int) bool {
	r := d.rng()
	return r != nil && r.Chance(ppm)
}

func (d drawn) Between(low, high time.Duration) time.Duration {
	if r := d.rng(); r != nil {
		return r.Between(low, high)
	}
	return low
}

func (d drawn) Tail(low, high time.Duration) time.Duration {
	if r := d.rng(); r != nil {
		return r.Tail(low, high)
	}
	return low
}

// Times lets a list shrink to empty, below the minimum length that seeds use.
func (d drawn) Times(_, most int, draw func(spec.Chooser)) {
	element := rapid.Custom(func(t *rapid.T) struct{} {
		draw(drawn{t})
		return struct{}{}
	})
	rapid.SliceOfN(element, 0, most).Draw(d.t, "list")
}

// drawnPlan prints only a summary in rapid's log. A failing plan is saved to a file.
type drawnPlan struct{ plan.Plan }

func (p drawnPlan) GoString() string { return run.Size(p.Plan) }

var plans = rapid.Custom(func(t *rapid.T) drawnPlan {
	p := plan.Draw(func(uint64) spec.Chooser { return drawn{t} })
	p.Seed = rapid.Uint64().Draw(t, "seed")
	return drawnPlan{p}
})

// drawnChecks bounds TestDrawnPlans, unless -rapid.checks says otherwise.
const drawnChecks = 200

// TestDrawnPlans simulates plans that rapid generates. They are the same in every run, so a failure
// points to the change under test; -rapid.seed=0 generates others. A failing plan is shrunk by rapid
// and then by package minimise, and saved.
func TestDrawnPlans(t *testing.T) {
	checks := drawnChecks
	if testing.Short() {
		checks /= 4
	}
	setUnlessGiven(t, "rapid.checks", fmt.Sprint(checks))
	setUnlessGiven(t, "rapid.seed", "1")
	setUnlessGiven(t, "rapid.nofailfile", "true") // the plan's own file is what a reader can use
	var last plan.Plan
	var failure *sim.Failure
	defer func() {
		if failure == nil {
			return
		}
		name, err := run.KeepFailure(last, failure.Number, "")
		if err != nil {
			t.Error(err)
		}
		fail(t, explain.PlanLine(name), last, failure, explain.DefaultBudget)
	}()
	rapid.Check(t, func(rt *rapid.T) {
		p := plans.Draw(rt, "plan").Plan
		if r := run.Run(p, nil); r.Failure != nil {
			last, failure = p, r.Failure
			rt.Fatalf("%s is broken", failure.Number) // no more: rapid shrinks as long as the message stays the same
		}
	})
}

// setUnlessGiven sets a flag for the duration of a test, unless the command line has set it.
func setUnlessGiven(t *testing.T, name, value string) {
	if !given[name] {
		set(t, name, value)
	}
}

func set(t *testing.T, name, value string) {
	before := flag.Lookup(name).Value.String()
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = flag.Set(name, before) })
}

// quiet is a rapid.TB that fails silently.
type quiet struct{ rapid.TB }

func (quiet) Logf(string, ...any)   {}
func (quiet) Errorf(string, ...any) {}
func (quiet) FailNow()              { runtime.Goexit() }

// Plans from rapid resemble those from seeds, and shrink to the cause of a failure.
func TestDrawnPlansShrink(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: shrinking takes long")
	}
	set(t, "rapid.checks", "2000")    // it ends with the first that fails, of some fifty
	set(t, "rapid.shrinktime", "30m") // a slow machine shrinks as far as a fast one
	setUnlessGiven(t, "rapid.nofailfile", "true")
	hasFault := func(p plan.Plan, kind spec.FaultKind) bool {
		return slices.ContainsFunc(p.Faults, func(f spec.Fault) bool { return f.Kind == kind })
	}
	large := 0
	for i := range 50 {
		p := plans.Example(i).Plan
		if err := p.Check(); err != nil {
			t.Errorf("a drawn plan cannot be run: %v", err)
		}
		if len(p.Faults) >= 5 {
			large++
		}
	}
	if large < 10 {
		t.Errorf("%d of 50 drawn plans have five faults or more: they are too small", large)
	}
	// Only about half of rapid's seeds shrink all the way.
	const want = "2 faults, 1 actor, 1 operation"
	var sizes []string
	for seed := 1; seed <= 8 && !slices.Contains(sizes, want); seed++ {
		setUnlessGiven(t, "rapid.seed", strconv.Itoa(seed))
		last := shrinkPlanted(t, hasFault)
		if last.Faults == nil {
			t.Fatal("no drawn plan met the planted bug")
		}
		sizes = append(sizes, run.Size(last))
		if strings.Contains(fmt.Sprintf("%#v", drawnPlan{last}), "Actors") {
			t.Error("rapid's log will print whole plans")
		}
	}
	if !slices.Contains(sizes, want) {
		t.Errorf("rapid shrank it to %q, want %s", sizes, want)
	}
}

// shrinkPlanted returns the smallest plan in which rapid finds a bug that needs a crash, a partition,
// packet loss and a held lock.
func shrinkPlanted(t *testing.T, hasFault func(plan.Plan, spec.FaultKind) bool) (last plan.Plan) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		rapid.Check(quiet{t}, func(rt *rapid.T) {
			p := plans.Draw(rt, "plan").Plan
			holds := slices.ContainsFunc(p.Actors, func(a spec.Actor) bool {
				return slices.ContainsFunc(a.Ops, func(o spec.Op) bool { return o.Kind == spec.OpLock && o.Hold > 0 })
			})
			if holds && hasFault(p, fault.ServerCrash) && hasFault(p, fault.Cut) && p.Config.Net.DropPPM > 0 {
				last = p
				rt.Fatalf("planted")
			}
		})
	}()
	<-ended
	return last
}

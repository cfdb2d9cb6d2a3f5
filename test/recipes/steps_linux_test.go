package recipes

import (
	"fmt"
	"strings"
	"testing"

	"dlm/test/kit/testsize"
)

// A pipeline may go on after its first step has failed, or may forget to name its build.
func TestStepsDoNoWorkWithoutTheHold(t *testing.T) {
	testsize.Slow(t)
	s := newSite(t, 1)
	r := recipeNamed("steps")
	j := r.load(t)
	first, later := j.steps[0], j.steps[1]
	for name, steps := range map[string][]string{
		"no-file":    {later},
		"empty-file": {`: > "$BUILD.lock"`, later},
		"refused":    {"(" + strings.Replace(first, "--export", "--export --no-such-flag", 1) + ") || true", later},
		"released":   {first, j.always, later},
		"no-build":   {"unset BUILD; " + first, "unset BUILD; " + later},
	} {
		t.Run(name, func(t *testing.T) {
			tr := startSteps(t, s, steps...)
			waitAtMost(never, tr.runner.ended, tr.work.started)
			if isClosed(tr.work.started) || !isClosed(tr.runner.ended) || !tr.runner.failed {
				t.Error("the job has not failed before its work")
			}
		})
	}
}

// Between two steps of a build, another build can get its workspace.
func TestFirstStepLeavesTheHoldOfAnotherBuild(t *testing.T) {
	testsize.Slow(t)
	r := recipeNamed("steps")
	first := r.load(t).steps[0]
	tr := startSteps(t, newSite(t, 1), first, "BUILD=other; "+first)
	waits := func() bool { return len(tr.state().GetWaiters()) > 0 }
	eventually(t.Context(), func() bool { return waits() || isClosed(tr.runner.ended) })
	if !waits() {
		t.Error("the second build does not wait for the first")
	}
}

// startSteps runs scripts that are made of the recipe "steps", without a fault.
func startSteps(t *testing.T, s *site, steps ...string) *trial {
	tr := &trial{recipe: recipeNamed("steps"), t: t, site: s, work: listenForWork(t)}
	tr.lock = fmt.Sprint("lock", locks.Add(1))
	dir := tr.workspace()
	tr.runner = &runner{shell: "dash", dir: dir, env: tr.environment(dir, "")}
	tr.runner.start(t, job{steps: steps}.renamed(tr.recipe.lock, tr.lock))
	t.Cleanup(tr.cleanUp)
	return tr
}

package recipes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"dlm/test/kit/rig"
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
		"no-file":      {later},
		"empty-file":   {`: > "$HOLDS/$BUILD.lock"`, later},
		"refused":      {"(" + strings.Replace(first, "--export", "--export --no-such-flag", 1) + ") || true", later},
		"released":     {first, j.always, later},
		"no-directory": {"unset HOLDS; " + first, "unset HOLDS; " + later},
		"no-build":     {"unset BUILD; " + first, "unset BUILD; " + later},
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

// Between two steps of a build, another build can get its directories.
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

// A checkout deletes the workspace's files. In the last step, the default --connect-timeout is so short
// that it stands for one which an outage has outlasted.
func TestLastStepReleasesAfterACheckoutAndAnOutage(t *testing.T) {
	testsize.Slow(t)
	s := newSite(t, 1)
	r := recipeNamed("steps")
	j := r.load(t)
	impatient := t.TempDir()
	dlm := "#!/bin/sh\nexec '" + programs.Dir(t) + "/dlm' --connect-timeout 1ms \"$@\"\n"
	check(t, rig.WriteProgram(filepath.Join(impatient, "dlm"), []byte(dlm)))
	last := "PATH='" + impatient + "':$PATH; " + j.always
	tr := startSteps(t, s, j.steps[0], "find . -type f -delete; ./work", last)
	if !waitAtMost(never, tr.work.started) {
		t.Fatal("the work has not started")
	}
	check(t, s.cluster.Kill(0))
	tr.work.end(0)
	waitAtMost(3*pause, tr.runner.ended)
	check(t, s.cluster.Start(0))
	if !waitAtMost(never, tr.runner.ended) || tr.runner.failed || !tr.isFree() {
		t.Error("the last step has not released the lock")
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

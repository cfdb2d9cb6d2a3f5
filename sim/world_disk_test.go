package sim_test

import (
	"iter"
	"runtime/pprof"
	"strings"
	"testing"

	"dlm/sim/plan"
	"dlm/sim/run"
	"dlm/test/kit/testsize"
)

// A disk task ends when a crash or the end of the run interrupts it. Otherwise its coroutine would
// leak.
func TestDiskTasksEnd(t *testing.T) {
	testsize.Slow(t)
	before := coroutines()
	next, stop := iter.Pull(func(yield func(int) bool) { yield(0) })
	next()
	if coroutines() != before+1 {
		t.Fatal("a suspended coroutine is not counted")
	}
	stop()
	crashes := 0
	for seed := uint64(1); seed <= 30; seed++ {
		p := plan.Expand(seed)
		p.Config.Interleave = true
		r := run.Run(p, nil)
		if r.Failure != nil {
			t.Fatal(seed, r.Failure)
		}
		crashes += r.Counts["crash in a log task"] + r.Counts["crash in a file task"]
	}
	if crashes == 0 {
		t.Error("no task was caught in the midst: this tests nothing")
	}
	if after := coroutines(); after > before {
		t.Errorf("%d coroutines before, %d after", before, after)
	}
}

// coroutines counts the suspended coroutines. Other goroutines come and go at any time.
func coroutines() int {
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 2) // a Builder has no errors
	return strings.Count(stacks.String(), "[coroutine")
}

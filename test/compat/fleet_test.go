package compat

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// partitions is the n of libraries/worker. Any number of up to four workers get equal shares of it.
const partitions = 12

// fleet is the programs of libraries/worker in a lab.
type fleet struct {
	lab     *lab
	workers map[string]*job // by language
	settled string          // its state when the shares last became equal
}

func (c *lab) startFleet(programs string, commands map[string][]string) *fleet {
	f := &fleet{lab: c, workers: map[string]*job{}}
	for name, command := range commands {
		worker := c.launch(append([]string{"sh", "-c", `exec "$@" >"$0"`, f.outputFile(name)}, command...)...)
		f.workers[name] = worker
		c.t.Cleanup(func() {
			if c.t.Failed() {
				_ = worker.cmd.Wait() // the test's context has killed it
				c.t.Logf("the worker %s printed %q\n%s", name, f.output(name), &worker.stderr)
			}
		})
	}
	f.awaitEqualShares(programs)
	return f
}

func (f *fleet) outputFile(worker string) string { return filepath.Join(f.lab.dir, worker+".work") }

func (f *fleet) output(worker string) string {
	text, _ := os.ReadFile(f.outputFile(worker)) // missing until the worker has started
	return string(text)
}

func (f *fleet) awaitEqualShares(programs string) {
	f.lab.t.Helper()
	share := partitions / len(f.workers)
	f.lab.await(fmt.Sprint(share, " partitions for each worker"), func() bool {
		for name := range f.workers {
			if out := f.output(name); strings.Count(out, "start")-strings.Count(out, "stop") != share {
				return false
			}
		}
		return true
	})
	f.settled = f.state(programs)
}

// state has both sides, because a worker can stop its work and keep the hold, or miss a loss.
func (f *fleet) state(programs string) string {
	// The tokens stay text, because jq may round them.
	state := f.lab.operate(programs, `dlm locks orders/ -o json | grep -E '"(lock|session|token)":'`)
	for _, name := range slices.Sorted(maps.Keys(f.workers)) {
		state += fmt.Sprintf("%s: %q\n", name, f.output(name))
	}
	return state
}

// requireUnmoved fails if a membership or a partition has another hold, or if any work has stopped.
func (f *fleet) requireUnmoved(programs string) {
	f.lab.t.Helper()
	if got := f.state(programs); got != f.settled {
		f.lab.t.Fatalf("the fleet is\n%s\nwant\n%s", got, f.settled)
	}
}

// dissolve has the workers leave one by one. The others must take over, so they still follow changes.
func (f *fleet) dissolve(programs string) {
	f.lab.t.Helper()
	for _, name := range slices.Sorted(maps.Keys(f.workers)) {
		f.workers[name].finish(f.lab.t)
		delete(f.workers, name)
		if len(f.workers) > 0 {
			f.awaitEqualShares(programs)
		}
	}
}

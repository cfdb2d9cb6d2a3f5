package main

import (
	"context"
	"fmt"
	"regexp"
	"sync"
)

// A kill counts only if the unmutated code passes what killed the mutant. That run is the control. It
// follows the kill, so that it needs only the seed that failed.

// controls has what mutants with the same killer share.
type controls struct {
	binaries memo[string]   // by package
	passed   memo[struct{}] // by test and seeds
}

// memo computes the value for each key once.
type memo[V any] struct{ values sync.Map }

func (m *memo[V]) get(key string, compute func() (V, error)) (V, error) {
	once, _ := m.values.LoadOrStore(key, sync.OnceValues(compute))
	return once.(func() (V, error))()
}

// control returns an error unless the unmutated binary of a package passes a run.
func (w *workshop) control(ctx context.Context, pkg, name string, run func(binary string) error) error {
	binary, err := w.controls.binaries.get(pkg, func() (string, error) { return w.build(ctx, nil, pkg) })
	if err != nil {
		return err
	}
	_, err = w.controls.passed.get(pkg+" "+name, func() (struct{}, error) { return struct{}{}, run(binary) })
	return err
}

// controlSeed simulates a seed on the unmutated code.
func (w *workshop) controlSeed(ctx context.Context, seed uint64) error {
	return w.control(ctx, simulator, fmt.Sprint(seed), func(binary string) error {
		deaths, err := w.simulate(ctx, binary, seedRange{seed, seed}, nil, func(death) bool { return true })
		if len(deaths) > 0 {
			return fmt.Errorf("seed %d breaks %s: %s", seed, deaths[0].Failure.Number, deaths[0].Failure.Text)
		}
		return err
	})
}

// failedPlan finds the seed in the command that a failed whole-cluster plan prints.
var failedPlan = regexp.MustCompile(` SEEDS=(\d+-\d+)\n`)

// controlTest runs a test on the unmutated code. failure is what the test printed for the mutant.
func (w *workshop) controlTest(ctx context.Context, t *selfTest, failure string) error {
	var seeds string
	if found := failedPlan.FindStringSubmatch(failure); found != nil && t.pkg == "./test/wholecluster" {
		seeds = found[1]
	}
	return w.control(ctx, t.pkg, t.name+" "+seeds, func(binary string) error {
		out, passed, err := w.try(ctx, binary, t, seeds)
		if err == nil && !passed {
			return fmt.Errorf("%s %s fails:\n%s", t.pkg, t.name, tail(out, 60))
		}
		return err
	})
}

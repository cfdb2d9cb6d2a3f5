package check

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/digest"
)

// A snapshot that lost something which no answer shows yet is noticed by the state's hash.
func TestReplayCheckerRejectsAnotherTwin(t *testing.T) {
	cfg := core.Config{Limits: core.DefaultLimits()}
	cfg.Limits.MinTtlNanos = 1
	w := &complaints{t: t}
	checker, err := newReplayChecker(w, cfg)
	if err != nil {
		t.Fatal(err)
	}
	other := core.Config{Limits: core.DefaultLimits()}
	other.Limits.MinTtlNanos = 1
	other.Limits.Files++
	if checker.twin, err = core.New(other); err != nil {
		t.Fatal(err)
	}
	server, err := core.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(twinEvery) {
		reqs := []*dlmv1.Request{openRequest(i)}
		if len(w.got) != 0 {
			t.Fatalf("complains %q before it has compared states", w.got)
		}
		b := &dlmv1.Batch{Version: core.NewestVersion, Stamp: i, Requests: reqs}
		checker.Entry(i+1, b, digest.Entry(i, reqs, server.Replay(i+1, b)), server)
	}
	if !w.first("G5") {
		t.Errorf("complains %q of a twin in another state, want G5", w.got)
	}
}

func TestReplayCheckerRejectsOtherResultsOfTheTwin(t *testing.T) {
	cfg := core.Config{Limits: core.DefaultLimits()}
	cfg.Limits.MinTtlNanos = 1
	w := &complaints{t: t}
	checker, err := newReplayChecker(w, cfg)
	if err != nil {
		t.Fatal(err)
	}
	checker.twin = newTable(t, core.Config{Limits: cfg.Limits, FirstToken: 1000})
	server, reqs := newTable(t, cfg), []*dlmv1.Request{openRequest(1)}
	b := &dlmv1.Batch{Version: core.NewestVersion, Requests: reqs}
	checker.Entry(1, b, digest.Entry(0, reqs, server.Replay(1, b)), server)
	w.requireFirst("other results after a snapshot")
}

package wholecluster

import (
	"io"
	"testing"
)

func TestBatchRejectsTooManyExcuses(t *testing.T) {
	for _, c := range []struct {
		name   string
		batch  batch
		excuse excuse
		most   int
	}{
		{"the plans of CI", batch{test: "TestDrawnPlans", plans: 20}, plansUnjudged, 2},
		{"chosen plans", batch{test: "TestDrawnPlans", plans: 2000, chosenSeeds: true}, plansUnjudged, 256},
		{"the grants of CI", batch{test: "TestDrawnPlans", plans: 20}, grantsExcused, 100},
		{"the stops of CI", batch{test: "TestDrawnJobs", plans: 6}, stopsExcused, 42},
		{"the lost updates of CI", batch{test: "TestDrawnJobs", plans: 6}, lostUpdatesExcused, 6},
		{"the losses of CI", batch{test: "TestDrawnHistory", plans: 4}, lossesExcused, 4},
		{"a family without allowances", batch{test: "TestDrawnHTTP", plans: 1000, chosenSeeds: true}, grantsExcused, 0},
	} {
		for n, want := range map[int]string{c.most: "", c.most + 1: string(c.excuse)} {
			l := newLedger(&trace{out: io.Discard})
			c.batch.counts = map[string]int{string(c.excuse): n}
			c.batch.checkExcuses(l)
			requireVerdict(t, c.name, l.verdict(), want)
		}
	}
}

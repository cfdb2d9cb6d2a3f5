package wholecluster

import (
	"context"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/kit/testsize"
)

func TestDrawnHistory(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, historyPlanOf, "make wholecluster FAMILY=History", 4, 30)
}

func TestWorldRejectsWrongHistory(t *testing.T) {
	requireFailures(t, []step{{action: actGrow, count: 1}}, []misdeed{
		{"a record of no run", func(w *world) {
			w.schedule = &schedule{}
			w.compareHistory(map[uint64]*dlmv1.EndedHold{7: {Token: 7, GivenUp: true}})
		}, "a grant that no job has seen"},
		{"a limit keeps the history empty", func(w *world) {
			w.await(func() error {
				return w.ask(w.fleet, func(ctx context.Context, c *client.Client) error {
					return c.SetLimits(ctx, &dlmv1.Limits{Sessions: 1})
				})
			})
			w.fillHistory(step{})
		}, "the history is not full"},
	})
}

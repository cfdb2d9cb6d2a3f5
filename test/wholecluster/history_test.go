//go:build !release0.3 && !release0.4

package wholecluster

import "testing"

func TestDrawnHistory(t *testing.T) {
	runPlans(t, historyPlanOf, "make wholecluster HISTORY=1", 4, 30)
}

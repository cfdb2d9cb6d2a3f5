package wholecluster

import "testing"

func TestDrawnStarvation(t *testing.T) {
	runPlans(t, starvationPlanOf, "make wholecluster STARVATION=1", 1, 20)
}

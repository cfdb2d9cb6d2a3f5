package wholecluster

import "testing"

func TestDrawnFull(t *testing.T) { runPlans(t, fullPlanOf, "make wholecluster FULL=1", 1, 24) }

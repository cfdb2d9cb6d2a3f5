package wholecluster

import (
	"testing"

	"dlm/test/kit/testsize"
)

func TestDrawnStarvation(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, starvationPlanOf, "make wholecluster FAMILY=Starvation", 1, 20)
}

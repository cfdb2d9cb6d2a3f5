package wholecluster

import (
	"testing"

	"dlm/test/kit/testsize"
)

func TestDrawnFull(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, fullPlanOf, "make wholecluster FAMILY=Full", 1, 24)
}

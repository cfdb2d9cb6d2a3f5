package wholecluster

import (
	"testing"

	"dlm/test/kit/testsize"
)

func TestDrawnDownloads(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, downloadPlanOf, "make wholecluster FAMILY=Downloads", 3, 10)
}

package job

import "testing"

func TestJobThatRanOutOfTimeHasFailed(t *testing.T) {
	e := ending{started: true, outOfTime: true}
	if status := *e.outcome().ExitStatus; status != 1 {
		t.Errorf("the history gets the exit status %d", status)
	}
}

package core_test

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// Two holds of a lock have ended by the same entry. The later one was to become exclusive as soon as the other was gone: that comes to nothing.
func TestNothingReplacesAHoldThatIsDue(t *testing.T) {
	w := tell(t)
	a, b := w.open(), w.open()
	w.send(a.lock("l", shared, holdLimit(1)))
	token := w.send(b.lock("l", shared, holdLimit(2))).Answers[0].GetToken()
	if out := w.send(b.lock("l", func(m *dlmv1.Acquire) { m.Replaces = token })); len(out.Answers) != 0 {
		t.Fatalf("got %v, want it to wait", out.Answers)
	}
	out := w.at(3)
	if len(out.Answers) != 1 || out.Answers[0].GetReason() != dlmv1.Reason_REASON_HOLD_LIMIT || out.Answers[0].GetSession() != b.id {
		t.Errorf("got %v, want the end of the hold", out.Answers)
	}
}

package goals

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/rig"
)

// The verdict on the answers to one request does not depend on the order in which they arrived.
func TestSameAnswersInAnyOrder(t *testing.T) {
	const ok, closed, tooOld = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_SESSION_CLOSED, dlmv1.Reason_REASON_TOO_OLD
	for _, c := range []struct {
		name    string
		answers []*dlmv1.Answer
		right   bool
	}{
		{"the same twice", []*dlmv1.Answer{{Index: 5}, {Index: 5}}, true},
		{"closed later", []*dlmv1.Answer{{Index: 5, Reason: ok}, {Index: 6, Reason: closed}}, true},
		{"closed in the same entry", []*dlmv1.Answer{{Index: 5, Reason: ok}, {Index: 5, Reason: closed}}, true},
		{"executed twice", []*dlmv1.Answer{{Index: 5}, {Index: 6}}, false},
		{"executed twice in one entry", []*dlmv1.Answer{{Index: 5, Token: 1}, {Index: 5, Token: 2}}, false},
		{"executed after it was refused", []*dlmv1.Answer{{Index: 5, Reason: tooOld}, {Index: 6, Reason: ok}}, false},
	} {
		for range 2 {
			err := sameAnswers(&rig.Scenario{}, []rig.Record{{Request: &dlmv1.Request{}, Answers: c.answers}})
			if (err == nil) != c.right {
				t.Errorf("%s, %v: %v", c.name, c.answers, err)
			}
			slices.Reverse(c.answers)
		}
	}
}

// Only a stall leads to another attempt, only for a failure that it can cause, and never to a pass.
func TestWhileAwake(t *testing.T) {
	failure := errors.New("failure")
	for _, c := range []struct {
		name  string
		err   error
		stall time.Duration
		tries int
	}{
		{"late without a stall", ifLate(failure), minStall - 1, 1},
		{"late in a stall", ifLate(failure), minStall, awakeTries},
		{"unsafe in a stall", failure, time.Minute, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			tries := 0
			err := whileAwake(t.Context(), &rig.Scenario{}, "", func(w *stopwatch) error {
				tries++
				w.server.step(0, func() { time.Sleep(c.stall) })
				return c.err
			})
			if !errors.Is(err, failure) || tries != c.tries {
				t.Errorf("%s: %v after %d attempts, want the failure after %d", c.name, err, tries, c.tries)
			}
		})
	}
}

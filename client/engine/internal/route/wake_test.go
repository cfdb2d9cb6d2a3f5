package route

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// renewer is a host that may have a renewal in flight.
type renewer struct {
	*bench
	renewalDeadline time.Duration
}

func (h *renewer) RenewalDeadline() time.Duration { return h.renewalDeadline }

// sentOnLink returns the client of a single server that has just sent a frame.
func sentOnLink() *renewer {
	h := &renewer{&bench{situation: situation{single: true}, now: time.Hour}, Never}
	cfg := Config{Servers: 1, Names: []string{"a"}, AttemptTimeout: 2 * sec, BackoffMin: sec, BackoffMax: sec}
	h.r = New(cfg, fixedRand(0), h)
	h.run(10*sec, func() bool { return false })
	h.r.Sent(h.now)
	return h
}

func (h *renewer) answerAfter(d time.Duration) {
	h.now += d
	h.r.Receive(h.now, h.r.Link(), &dlmv1.ServerFrame{})
	h.r.Poll(h.now)
}

func TestAnsweredLinkNeedsNoTimer(t *testing.T) {
	h := sentOnLink()
	if got := h.r.NextTimer() - h.now; got != minSilence {
		t.Fatalf("a silent link is checked in %v, want %v", got, minSilence)
	}
	h.answerAfter(minSilence / 2)
	if at := h.r.NextTimer(); at != Never {
		t.Errorf("the router wakes up in %v, with nothing to do", at-h.now)
	}
}

func TestEarlyPollStillWatchesAnUnansweredRenewal(t *testing.T) {
	h := sentOnLink()
	h.renewalDeadline = h.now + 10*sec
	h.answerAfter(minSilence / 2) // another request's answer
	if got, want := h.r.NextTimer(), h.renewalDeadline-renewalReserve; got != want {
		t.Errorf("the router wakes up in %v, want %v to save the renewal", got-h.now, want-h.now)
	}
}

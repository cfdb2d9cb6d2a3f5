package model

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/digest"
)

// leader is a reporter for a run with one election.
type leader struct{ complaints }

func (*leader) LeadersElected() uint64 { return 1 }

// sentAt is a wire on which everything was sent at this time.
type sentAt time.Duration

func (a sentAt) sent(r *dlmv1.Request) (time.Duration, uint64, bool) {
	return time.Duration(a), digest.Op(r), true
}

// A server measures request rates by its own clock. So the permitted number of requests depends on
// the rate of that clock, which in some runs is twice that of true time.
func TestQuotaRejectsByServerClock(t *testing.T) {
	for _, c := range []struct {
		rates   uint64
		allowed int // in ten seconds, with what may be asked at once
	}{{0, 4 * (10 + 2)}, {100_000, 4 * (11 + 2)}, {1_000_000, 4 * (20 + 2)}} {
		w := &leader{complaints{t: t}}
		l := testLog(w)
		l.driftPPM = c.rates
		l.Rights = permissions{caller: "ci", Version: 1, text: "ci quota requests=4"}
		l.checkRequestRate(&dlmv1.Request{}) // begins to count
		l.wire, l.trueNow = sentAt(time.Second), 10*time.Second
		for range c.allowed {
			l.checkRequestRate(&dlmv1.Request{})
		}
		if len(w.got) > 0 {
			t.Errorf("with clocks that are %d ppm apart %d requests are too many: %v", c.rates, c.allowed, w.got)
		}
		if l.checkRequestRate(&dlmv1.Request{}); !w.first("G10") {
			t.Errorf("with clocks that are %d ppm apart %d requests are not too many: %v", c.rates, c.allowed+1, w.got)
		}
	}
}

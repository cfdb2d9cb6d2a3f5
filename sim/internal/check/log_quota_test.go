package check

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// leader is a watcher of a run in which a server has begun to lead once.
type leader struct{ complaints }

func (*leader) Begun() uint64 { return 1 }

// sentAt is a wire on which everything was sent at this time.
type sentAt time.Duration

func (a sentAt) sent(r *dlmv1.Request) (time.Duration, uint64, bool) {
	return time.Duration(a), HashOp(r), true
}

// A server counts the second of a quota by its own clock. So how many requests a client may have made depends on how fast that can go, which in
// some runs is twice as fast as true time.
func TestQuotaGoesByTheServersClock(t *testing.T) {
	for _, c := range []struct {
		rates   uint64
		allowed int // in ten seconds, with what may be asked at once
	}{{0, 4 * (10 + 2)}, {100_000, 4 * (11 + 2)}, {1_000_000, 4 * (20 + 2)}} {
		w := &leader{}
		l := testLog(w)
		l.rates = c.rates
		l.Rights = logRights{caller: "ci", Version: 1, text: "ci quota requests=4"}
		l.tooFast(&dlmv1.Request{}) // begins to count
		l.wire, l.trueNow = sentAt(time.Second), 10*time.Second
		for range c.allowed {
			l.tooFast(&dlmv1.Request{})
		}
		if len(w.got) > 0 {
			t.Errorf("with clocks that are %d ppm apart %d requests are too many: %v", c.rates, c.allowed, w.got)
		}
		if l.tooFast(&dlmv1.Request{}); !w.first("G10") {
			t.Errorf("with clocks that are %d ppm apart %d requests are not too many: %v", c.rates, c.allowed+1, w.got)
		}
	}
}

package catchup

import (
	"testing"
	"time"
)

// On a link with a rate and a round trip, the window keeps the link busy and its queue short.
func TestWindowFitsTheLink(t *testing.T) {
	for _, c := range []struct {
		mbit      float64
		roundTrip time.Duration
	}{{2, 80 * time.Millisecond}, {10, 30 * time.Millisecond}, {100, 80 * time.Millisecond}, {500, 150 * time.Millisecond}} {
		type piece struct {
			bytes         uint64
			sent, arrives time.Duration
		}
		const runs = 30 * time.Second
		w := window{bytes: firstWindow}
		var now, free, busy time.Duration
		var flight []piece
		for used := uint64(0); now < runs; {
			for used < w.bytes {
				takes := time.Duration(float64(w.piece()) * 8000 / c.mbit)
				free, busy, used = max(free, now+c.roundTrip/2)+takes, busy+takes, used+w.piece()
				flight = append(flight, piece{w.piece(), now, free + c.roundTrip/2})
			}
			p := flight[0]
			if p.arrives-now >= w.timeout() {
				t.Fatalf("%+v: the source seems silent at %v", c, now)
			}
			now, flight, used = p.arrives, flight[1:], used-p.bytes
			w.answered(p.bytes, now-p.sent)
		}
		if busy < runs*95/100 || w.last > 2*time.Second {
			t.Errorf("%+v: the link was busy for %v of %v, and the last piece took %v", c, busy, runs, w.last)
		}
	}
}

package forward

import (
	"testing"
	"time"
)

func TestHandshakesFollowDistanceNotLoad(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		took []time.Duration
		want int
	}{
		"unknown":       {nil, firstHandshakes},
		"near":          {[]time.Duration{ms / 5}, minHandshakes},
		"near and busy": {[]time.Duration{ms / 5, 900 * ms}, minHandshakes},
		"distant":       {[]time.Duration{400 * ms, 300 * ms}, 300},
		"very slow":     {[]time.Duration{3000 * ms}, maxHandshakes},
	} {
		h, admitted := newHandshakes(), 0
		for _, took := range c.took {
			h.succeeded(took)
		}
		for range 2 * maxHandshakes {
			select {
			case <-h.Enter().Admitted:
				admitted++
			default:
			}
		}
		if admitted != c.want {
			t.Errorf("%s: %d handshakes at once, want %d", name, admitted, c.want)
		}
	}
}

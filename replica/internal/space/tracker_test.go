package space

import (
	"testing"

	"dlm/replica/internal/filequeue"
)

// The leader admits appends by a member's last report, in which the next segment's space is room.
func TestSegmentWaitsWhileItsSpaceIsPromised(t *testing.T) {
	const reserve, segment = 1000, 400
	for _, c := range []struct {
		hasPeers bool
		free     uint64
		waits    bool
	}{
		{true, reserve + 2*segment, false},
		{true, reserve + 2*segment - 1, true},
		{false, reserve + segment, false},
		{false, reserve + segment - 1, true},
	} {
		s := New(Config{ReserveBytes: reserve}, &filequeue.Queue{})
		s.measured, s.canCut, s.free, s.unprepared = true, true, c.free, segment
		if got := s.segmentAwaitsSnapshot(Demand{HasPeers: c.hasPeers}); got != c.waits {
			t.Errorf("%+v: the segment waits for a snapshot: %t", c, got)
		}
	}
}
